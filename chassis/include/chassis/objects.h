/* chassis/objects.h: an object store, which is this host's file system or a bucket (chassis/s3.h).
 *
 * An object is named by its path, or in a bucket by its URL. It is there wholly or not at all: a
 * file is written and synced under a temporary path, which must not exist, and is then renamed. New
 * names and removals are durable after ch_objects_sync. NOT_FOUND: there is no such object. */
#ifndef CHASSIS_OBJECTS_H
#define CHASSIS_OBJECTS_H

#include "chassis/s3.h"

struct ch_objects {
    struct ch_env *env;
    struct ch_s3 *bucket; /* NULL: the file system, which need not be opened */
};
/* The store that `path` lies in. `access` NULL: the user's settings. */
struct base_status ch_objects_open(struct ch_env *env, const char *path,
                                   const struct ch_s3_access *access,
                                   struct ch_objects *store) CH_WAITS BASE_MUST_CHECK;
void ch_objects_close(struct ch_objects store);

/* ---- directories. Their paths have no slash at the end, which ch_objects_trim removes. ---- */
char *ch_objects_trim(struct base_arena *arena, const char *dir);
/* Makes a directory and its missing parents, durably. */
struct base_status ch_objects_make(struct ch_objects store,
                                   const char *dir) CH_WAITS BASE_MUST_CHECK;
struct base_status ch_objects_sync(struct ch_objects store,
                                   const char *dir) CH_WAITS BASE_MUST_CHECK;
/* The names in a directory of objects, sorted, in `arena`. A missing directory is empty. */
struct base_status ch_objects_names(struct ch_objects store, const char *dir,
                                    struct base_arena *arena, char ***names,
                                    size_t *count) CH_WAITS BASE_MUST_CHECK;
/* Whether file managers, file servers or file systems make entries of this name by themselves. */
bool ch_objects_is_system_name(struct base_bytes name);
/* As ch_s3_list, without what has a system name or lies below one. In the file system it goes
 * CH_OBJECTS_DEPTH levels down, and all sizes are 0. */
enum { CH_OBJECTS_DEPTH = 8 };
struct base_status ch_objects_below(struct ch_objects store, const char *dir, size_t max,
                                    struct base_arena *arena, struct ch_s3_object **objects,
                                    size_t *count) CH_WAITS BASE_MUST_CHECK;

/* ---- whole objects, as in chassis/s3.h. A put makes a missing directory. ---- */
struct base_status ch_object_put(struct ch_objects store, const char *path, const char *temporary,
                                 struct base_bytes bytes) CH_WAITS BASE_MUST_CHECK;
struct base_status ch_object_get(struct ch_objects store, const char *path, size_t max,
                                 struct base_buf *out) CH_WAITS BASE_MUST_CHECK;
struct base_status ch_object_size(struct ch_objects store, const char *path,
                                  uint64_t *size) CH_WAITS BASE_MUST_CHECK;
struct base_status ch_object_remove(struct ch_objects store,
                                    const char *path) CH_WAITS BASE_MUST_CHECK;

/* ---- an object that is read or written in pieces. Set the first two fields. ---- */
struct ch_object {
    struct ch_objects store;
    const char *path; /* lent; a writer's is the temporary one */
    struct base_buf buffer;
    uint64_t offset; /* the bytes that were read, or written out of the buffer */
    struct ch_file *file;
};
/* Sets the buffer to the next `len` bytes, or fewer at the end. */
struct base_status ch_object_read(struct ch_object *object, size_t len) CH_WAITS BASE_MUST_CHECK;
/* Call it after appending to the buffer. For a bucket, all stays in memory until the commit. */
struct base_status ch_object_write(struct ch_object *object) CH_WAITS BASE_MUST_CHECK;
/* Gives the written object its name. The next one may then be written. */
struct base_status ch_object_commit(struct ch_object *object,
                                    const char *path) CH_WAITS BASE_MUST_CHECK;
void ch_object_close(struct ch_object *object) CH_WAITS;
/* Removes a writer's temporary file, if there is one. */
struct base_status ch_object_discard(struct ch_objects store,
                                     const char *temporary) CH_WAITS BASE_MUST_CHECK;

#endif
