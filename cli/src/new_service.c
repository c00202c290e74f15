/* new_service.c: `strata new-service NAME [--dir services/NAME]` writes a service, ready to build.
 *
 * It fills in the templates of cli/new-service, which the build puts beside this program: an
 * interface, a service with one method, a setting and a metric, its main(), a test that calls it in
 * the simulator, a client, a job file. In their names and texts @name@ stands for guest_book,
 * @Name@ for GuestBook, @NAME@ for GUEST_BOOK and @job@ for guest-book.
 * The repository's build takes up every folder of services/.
 * 1. Nothing that exists is overwritten: the folder must not exist, or be empty.
 * 2. A name makes good identifiers in C and protobuf: lower case, digits, underscores. */
#include "new_service.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <fts.h>
#include <libgen.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { NAME_MAX_LEN = 32, TEMPLATE_MAX = 16 << 10, EXIT_BAD = 1, EXIT_USAGE = 2 };

struct names {
    const char *lower; /* guest_book */
    char upper[NAME_MAX_LEN + 1], camel[NAME_MAX_LEN + 1], job[NAME_MAX_LEN + 1];
};

/* Each part begins with a letter, with one underscore between parts: GuestBook must turn back into
 * guest_book. */
static bool name_ok(const char *name)
{
    size_t len = strlen(name);
    if (len == 0 || len > NAME_MAX_LEN || name[len - 1] == '_')
        return false;
    bool begins = true; /* a part */
    for (const char *at = name; *at; at++) {
        bool letter = *at >= 'a' && *at <= 'z';
        if (begins ? !letter : !letter && *at != '_' && !isdigit((unsigned char)*at))
            return false;
        begins = *at == '_';
    }
    return true;
}

static void names_make(struct names *names, const char *name)
{
    char *camel = names->camel;
    bool begins = true;
    names->lower = name;
    for (size_t i = 0; i <= strlen(name); i++)
        names->upper[i] = (char)toupper((unsigned char)name[i]);
    for (size_t i = 0; i <= strlen(name); i++)
        names->job[i] = name[i] == '_' ? '-' : name[i]; /* jobs' names have no underscores */
    for (const char *at = name; *at; at++) {
        if (*at != '_')
            *camel++ = begins ? (char)toupper((unsigned char)*at) : *at;
        begins = *at == '_';
    }
    *camel = '\0';
}

/* Writes text with the names put in. */
static void put_expanded(FILE *out, const char *text, const struct names *names)
{
    const struct {
        const char *mark, *value;
    } marks[] = { { "@name@", names->lower },
                  { "@Name@", names->camel },
                  { "@NAME@", names->upper },
                  { "@job@", names->job } };
    for (const char *at = text; *at;) {
        const char *value = NULL;
        size_t len = 1;
        for (size_t i = 0; i < sizeof(marks) / sizeof(marks[0]) && !value; i++)
            if (strncmp(at, marks[i].mark, strlen(marks[i].mark)) == 0) {
                value = marks[i].value;
                len = strlen(marks[i].mark);
            }
        if (value)
            fputs(value, out);
        else
            fputc(*at, out);
        at += len;
    }
}

static bool dir_is_empty(const char *path)
{
    DIR *dir = opendir(path);
    bool empty = true;
    if (!dir)
        return errno == ENOENT;
    errno = 0;
    for (struct dirent *entry; empty && (entry = readdir(dir));)
        empty = strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0;
    empty &= errno == 0;
    closedir(dir);
    return empty;
}

/* Makes the folders that lead to the file `path`. */
static bool parents_make(const char *path)
{
    char *copy = strdup(path);
    bool made = copy != NULL;
    for (char *at = copy; made && (at = strchr(at + 1, '/'));) {
        *at = '\0';
        made = mkdir(copy, 0755) == 0 || errno == EEXIST;
        *at = '/';
    }
    free(copy);
    return made;
}

/* `path` below `dir`, from the template `from`. */
static bool file_write(const char *dir, const char *path_template, const char *from,
                       const struct names *names)
{
    char text_template[TEMPLATE_MAX] = "";
    FILE *in = fopen(from, "re");
    bool whole = false;
    if (in) {
        text_template[fread(text_template, 1, sizeof(text_template) - 1, in)] = '\0';
        whole = feof(in);
        fclose(in);
    }
    char *path = NULL;
    size_t len;
    FILE *text = open_memstream(&path, &len);
    if (!text)
        return false;
    fprintf(text, "%s/", dir);
    put_expanded(text, path_template, names);
    fclose(text);
    FILE *out = whole && parents_make(path) ? fopen(path, "wxe") : NULL;
    bool written = out != NULL;
    if (out) {
        put_expanded(out, text_template, names);
        written = fclose(out) == 0;
    }
    if (!written)
        fprintf(stderr, "strata: %s: %s\n", path, strerror(errno));
    free(path);
    return written;
}

/* Every template "<path>.in" becomes <path>. */
static bool files_write(const char *dir, const struct names *names)
{
    char root[PATH_MAX + 16], self[PATH_MAX] = "";
    if (readlink("/proc/self/exe", self, sizeof(self) - 1) < 0)
        return false;
    snprintf(root, sizeof(root), "%s/new-service", dirname(self));
    char *const roots[] = { root, NULL };
    FTS *tree = fts_open(roots, FTS_PHYSICAL | FTS_NOCHDIR, NULL);
    size_t written = 0;
    bool good = tree != NULL;
    for (FTSENT *entry; good && (entry = fts_read(tree));) {
        if (entry->fts_errno) {
            fprintf(stderr, "strata: %s: %s\n", entry->fts_path, strerror(entry->fts_errno));
            good = false;
        }
        if (entry->fts_info != FTS_F)
            continue;
        char *path = strdup(entry->fts_path + strlen(root) + 1);
        path[strlen(path) - strlen(".in")] = '\0';
        good = file_write(dir, path, entry->fts_path, names);
        written += good;
        free(path);
    }
    if (tree)
        fts_close(tree);
    if (good && !written)
        fprintf(stderr, "strata: there are no templates in %s\n", root);
    return good && written;
}

/* Whether `dir`, which exists, is directly below ./services of a checkout. */
static bool is_in_build(const char *dir)
{
    char services[PATH_MAX], whole[PATH_MAX];
    return access("cmake/StrataLayer.cmake", F_OK) == 0 && realpath("services", services) &&
           realpath(dir, whole) && strcmp(dirname(whole), services) == 0;
}

static void steps_print(const char *dir, const struct names *names)
{
    char place[NAME_MAX_LEN + 16];
    const char *name = names->lower;
    printf("%s has a service with one method, a client, a test and a job file.\n", dir);
    if (!is_in_build(dir)) {
        snprintf(place, sizeof(place), "services/%s", name);
        printf("Only a checkout of Strata can build it, so move it to %s there.\n", place);
        dir = place;
    }
    printf("After ./dev run, these commands in the checkout build, test, start and call it:\n"
           "  cmake --build build/dev --target %s %s_client test_%s\n"
           "  build/dev/bin/test_%s\n"
           "  build/dev/bin/strata job submit %s/%s.yaml\n"
           "  build/dev/bin/%s_client Ada\n"
           "docs/internals/new-service.md explains them.\n",
           name, name, name, name, dir, name, name);
}

int cli_new_service(const char *name, const char *dir)
{
    char fallback[NAME_MAX_LEN + 16];
    struct names names;
    if (!name_ok(name)) {
        fprintf(stderr,
                "strata: a service's name has at most %d lower case letters, digits and "
                "underscores\n",
                NAME_MAX_LEN);
        return EXIT_USAGE;
    }
    names_make(&names, name);
    snprintf(fallback, sizeof(fallback), "services/%s", name);
    if (!dir)
        dir = fallback;
    if (!dir_is_empty(dir)) {
        fprintf(stderr, "strata: %s is there already and is not an empty directory\n", dir);
        return EXIT_BAD;
    }
    if (!files_write(dir, &names))
        return EXIT_BAD;
    steps_print(dir, &names);
    return 0;
}
