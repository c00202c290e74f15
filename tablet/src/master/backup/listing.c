/* listing.c: see listing.h. */
#include "listing.h"

#include <stdlib.h>

#include "base/codec.h"
#include "chassis/list_filter.h"
#include "metadata/times.h"

#define SPACES " \t\n"

enum { ORDER_BYTES_MAX = 1000, FIELDS = 7 };

typedef Google__Bigtable__Admin__V2__Backup backup_t;

/* ---- the order ---- */

/* False: there is no such field. */
static bool put_field(struct base_buf *out, const backup_t *backup, const char *field)
{
    if (strcasecmp(field, "name") == 0)
        base_buf_put_ordered(out, ch_bytes_of(backup->name));
    else if (strcasecmp(field, "source_table") == 0)
        base_buf_put_ordered(out, ch_bytes_of(backup->source_table));
    else if (strcasecmp(field, "state") == 0)
        base_buf_put_ordered_i64(out, backup->state);
    else if (strcasecmp(field, "start_time") == 0)
        base_buf_put_ordered_i64(out, TAB_US_OF(backup->start_time));
    else if (strcasecmp(field, "end_time") == 0)
        base_buf_put_ordered_i64(out, TAB_US_OF(backup->end_time));
    else if (strcasecmp(field, "expire_time") == 0)
        base_buf_put_ordered_i64(out, TAB_US_OF(backup->expire_time));
    else if (strcasecmp(field, "size_bytes") == 0)
        base_buf_put_ordered_i64(out, backup->size_bytes);
    else
        return false;
    return true;
}

/* `order` is one field with its direction, and is cut into words. False: it is malformed. */
static bool put_order(struct base_buf *key, const backup_t *backup, char *order)
{
    struct base_buf bytes = { 0 };
    char *rest;
    const char *field = strtok_r(order, SPACES, &rest);
    const char *direction = strtok_r(NULL, SPACES, &rest);
    bool descends = direction && strcasecmp(direction, "desc") == 0;
    bool good = field && (!direction || descends || strcasecmp(direction, "asc") == 0) &&
                !strtok_r(NULL, SPACES, &rest) && put_field(&bytes, backup, field);
    for (size_t i = 0; i < bytes.len; i++)
        base_buf_printf(key, "%02x", bytes.data[i] ^ (descends ? 0xff : 0));
    base_buf_free(&bytes);
    return good;
}

/* Empty: the order is malformed. */
static struct base_bytes sort_key(const backup_t *backup, ProtobufCBinaryData order_by,
                                  struct base_arena *arena)
{
    struct base_buf key = { 0 };
    char *rest = (char *)base_bytes_cstr(arena, ch_bytes_of(order_by));
    bool good = true;
    if (!rest[strspn(rest, SPACES)])
        rest = base_arena_strdup(arena, "start_time desc");
    for (int fields = 0; rest && good; fields++)
        good = fields < FIELDS && put_order(&key, backup, strsep(&rest, ","));
    base_buf_put_bytes(&key, ch_bytes_of(backup->name));
    struct base_bytes kept = good ? base_bytes_dup(arena, base_buf_bytes(&key)) : BASE_BYTES_EMPTY;
    base_buf_free(&key);
    return kept;
}

/* ---- a page ---- */

struct entry {
    Strata__Tablet__V1__BackupMeta *backup;
    struct base_bytes key;
};

static int by_key(const void *a, const void *b)
{
    return base_bytes_cmp(((const struct entry *)a)->key, ((const struct entry *)b)->key);
}

struct base_status tab_backup_page_cut(
    struct tab_backup_page *page, const Google__Bigtable__Admin__V2__ListBackupsRequest *request,
    struct base_arena *arena)
{
    const backup_t blank = GOOGLE__BIGTABLE__ADMIN__V2__BACKUP__INIT;
    const struct ch_list_filter filter = { .text = ch_bytes_of(request->filter),
                                           .type = blank.base.descriptor,
                                           .ignores_case = true };
    struct entry *entries = BASE_NEW_ARRAY(arena, struct entry, page->count + 1);
    size_t count = 0, most = (size_t)request->page_size;
    if (request->page_size < 0)
        return base_status_make(BASE_INVALID_ARGUMENT, "page_size must not be negative");
    BASE_TRY(ch_list_filter_check(&filter));
    if (request->order_by.len > ORDER_BYTES_MAX || !sort_key(&blank, request->order_by, arena).len)
        return base_status_make(
            BASE_INVALID_ARGUMENT,
            "Error in field 'order_by' : expected a list of name, source_table, "
            "state, start_time, end_time, expire_time or size_bytes, each with "
            "an optional asc or desc");
    for (size_t i = 0; i < page->count; i++) {
        const backup_t *shown = page->backups[i]->shown;
        if (!ch_list_filter_matches(&filter, &shown->base))
            continue;
        entries[count].backup = page->backups[i];
        entries[count].key = sort_key(shown, request->order_by, arena);
        count += base_bytes_cmp(entries[count].key, ch_bytes_of(request->page_token)) > 0;
    }
    qsort(entries, count, sizeof(*entries), by_key);
    page->count = most ? MIN(most, count) : count;
    page->next_token = ch_data_of(page->count < count ? entries[most - 1].key : BASE_BYTES_EMPTY);
    for (size_t i = 0; i < page->count; i++)
        page->backups[i] = entries[i].backup;
    return BASE_STATUS_OK;
}
