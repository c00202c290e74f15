/* master_tablets.c: strata.tablet.v1.Tabletmaster: splitting, merging, moving and listing tablets,
 * for the `strata` command and tests. */
#include "master.h"
#include "master/backup/backup.h"
#include "metadata/hidden_keys.h"
#include "strata/tablet/v1/tablet.strata.h"

enum { MOVING_MS = 50 };  /* before a moving tablet is looked up again */
enum { BY_HAND_S = 600 }; /* so long balance leaves a tablet where an operator has put it */

/* An empty table name means METADATA. */
static CH_WAITS struct base_status number_of(struct tab_master *master,
                                             struct base_bytes table_name, ch_time deadline,
                                             struct base_arena *arena, uint64_t *number)
{
    Strata__Tablet__V1__TableMeta *table = NULL;
    BASE_TRY(tab_master_check(master));
    if (table_name.len)
        BASE_TRY(tab_meta_get_table(master->metadata, table_name, deadline, arena, &table, NULL));
    *number = table ? table->id : TAB_TABLE_METADATA;
    return BASE_STATUS_OK;
}

/* Finds the tablet that holds a row of a table. */
static CH_WAITS struct base_status find(struct tab_master *master, struct base_bytes table_name,
                                        struct base_bytes row, ch_time deadline,
                                        struct base_arena *arena, struct tab_location *location)
{
    uint64_t number;
    BASE_TRY(number_of(master, table_name, deadline, arena, &number));
    tab_metadata_forget(master->metadata, number, row);
    return tab_metadata_locate(master->metadata, number, row, deadline, arena, location);
}

/* OUT_OF_RANGE is for servers: the tablet has just moved. The caller gets UNAVAILABLE, and may try
 * again. */
static struct base_status outward(struct base_status status)
{
    if (status.code == BASE_OUT_OF_RANGE)
        status.code = BASE_UNAVAILABLE;
    return status;
}

/* Whether a tablet has just moved, and there is time to look for it. If so, frees the status. */
static CH_WAITS bool again(struct tab_master *master, struct base_status *status, ch_time deadline)
{
    if ((status->code != BASE_OUT_OF_RANGE && status->code != BASE_ABORTED) ||
        ch_sleep_until(master->env, ch_in(master->env, MOVING_MS * CH_MS)) != CH_TIMEOUT ||
        ch_now(master->env) >= deadline)
        return false;
    base_status_free(status);
    return true;
}

/* OUT_OF_RANGE: the tablet was on its way to another server, and nothing was done. */
static CH_WAITS struct base_status split_once(struct tab_master *master,
                                              const Strata__Tablet__V1__SplitTabletRequest *request,
                                              ch_time deadline, struct base_arena *arena,
                                              Strata__Tablet__V1__SplitReply **done)
{
    struct tab_location location;
    BASE_TRY(find(master, ch_bytes_of(request->table), ch_bytes_of(request->row), deadline, arena,
                  &location));
    Strata__Tablet__V1__SplitRequest split = STRATA__TABLET__V1__SPLIT_REQUEST__INIT;
    split.id = location.tablet;
    split.row = request->row;
    struct base_status status =
        tab_master_call(master, location.address, STRATA__TABLET__V1__TABLETSERVER__SPLIT, &split,
                        deadline, arena, (void **)done);
    tab_metadata_forget(master->metadata, location.table, ch_bytes_of(request->row));
    return status;
}

static CH_WAITS struct base_status on_split(void *self, struct ch_call *call, const void *message,
                                            void **reply)
{
    struct tab_master *master = self;
    struct base_arena *arena = ch_call_arena(call);
    ch_time deadline = tab_admin_deadline(master, call);
    Strata__Tablet__V1__SplitReply *done;
    struct base_status status;
    do
        status = split_once(master, message, deadline, arena, &done);
    while (again(master, &status, deadline));
    if (base_failed(status))
        return outward(status);
    Strata__Tablet__V1__SplitTabletReply *response = CH_MESSAGE(
        arena, Strata__Tablet__V1__SplitTabletReply, strata__tablet__v1__split_tablet_reply);
    response->row = done->row;
    *reply = response;
    tab_master_poke(master);
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status choose(struct tab_master *master,
                                          const struct tab_location *from, struct base_bytes wanted,
                                          ch_time deadline, struct base_arena *arena,
                                          struct tab_live **to)
{
    struct tab_live *live;
    size_t count;
    *to = NULL;
    struct base_status status = tab_master_live(master, deadline, arena, &live, &count);
    for (size_t i = 0; i < count && !base_failed(status); i++) {
        bool named =
            base_bytes_eq_str(wanted, live[i].name) || base_bytes_eq_str(wanted, live[i].server);
        if (live[i].alive && (wanted.len ? named : strcmp(live[i].server, from->server) != 0))
            *to = &live[i];
    }
    if (!base_failed(status) && !*to)
        status = base_status_make(BASE_NOT_FOUND,
                                  wanted.len ? "no such tabletserver: %.*s"
                                             : "there is no other tabletserver%.*s",
                                  BASE_FMT(wanted));
    return status;
}

static CH_WAITS struct base_status move(struct tab_master *master, const struct tab_location *from,
                                        struct base_bytes table_name, struct tab_live *to,
                                        ch_time deadline, struct base_arena *arena)
{
    Strata__Tablet__V1__UnloadRequest request = STRATA__TABLET__V1__UNLOAD_REQUEST__INIT;
    void *reply;
    uint8_t version[TAB_META_VERSION_BYTES];
    Strata__Tablet__V1__TabletMeta *meta;
    request.id = from->tablet;
    struct base_status status =
        tab_master_call(master, from->address, STRATA__TABLET__V1__TABLETSERVER__UNLOAD, &request,
                        deadline, arena, &reply);
    if (!base_failed(status))
        status = tab_meta_get_tablet(master->metadata, from->table, from->end, deadline, arena,
                                     &meta, version);
    if (status.code == BASE_NOT_FOUND) /* it was merged meanwhile */
        status.code = BASE_ABORTED;
    if (!base_failed(status) && (meta->server.len || meta->id != from->tablet))
        status = base_status_make(BASE_ABORTED, "the tablet was assigned to %.*s meanwhile",
                                  BASE_FMT(ch_bytes_of(meta->server)));
    const char *name = table_name.len ? base_bytes_cstr(arena, table_name) : "METADATA";
    if (!base_failed(status))
        status = tab_master_assign(master, meta, version, NULL, name, to, deadline);
    if (status.code == BASE_FAILED_PRECONDITION) /* a pass was faster */
        status.code = BASE_ABORTED;
    tab_master_poke(master);
    return status;
}

struct base_status tab_master_move(struct tab_master *master, const struct tab_location *from,
                                   struct base_bytes table_name, const char *server,
                                   ch_time deadline, struct base_arena *arena)
{
    struct tab_live *to;
    struct base_status status = choose(master, from, base_bytes_str(server), deadline, arena, &to);
    if (status.code == BASE_NOT_FOUND) /* it has just died */
        status.code = BASE_OUT_OF_RANGE;
    BASE_TRY(status);
    struct tab_move *mine = BASE_NEW(arena, struct tab_move), **link = &master->moves;
    *mine = (struct tab_move){ master->moves, from->tablet };
    master->moves = mine;
    status = move(master, from, table_name, to, deadline, arena);
    while (*link != mine)
        link = &(*link)->next;
    *link = mine->next;
    return status;
}

struct base_status tab_master_merge(struct tab_master *master, const struct tab_location *left,
                                    const struct tab_location *right, struct base_bytes table_name,
                                    ch_time deadline, struct base_arena *arena)
{
    Strata__Tablet__V1__MergeRequest merge = STRATA__TABLET__V1__MERGE_REQUEST__INIT;
    void *reply;
    if (strcmp(left->server, right->server) != 0)
        BASE_TRY(tab_master_move(master, right, table_name, left->server, deadline, arena));
    merge.left = left->tablet;
    merge.right = right->tablet;
    return tab_master_call(master, left->address, STRATA__TABLET__V1__TABLETSERVER__MERGE, &merge,
                           deadline, arena, &reply);
}

static CH_WAITS struct base_status on_move(void *self, struct ch_call *call, const void *message,
                                           void **reply)
{
    struct tab_master *master = self;
    struct base_arena *arena = ch_call_arena(call);
    const Strata__Tablet__V1__MoveTabletRequest *request = message;
    ch_time deadline = tab_admin_deadline(master, call);
    struct tab_location location;
    struct tab_live *to = NULL;
    struct base_status status = find(master, ch_bytes_of(request->table), ch_bytes_of(request->row),
                                     deadline, arena, &location);
    if (!base_failed(status) && location.table == TAB_TABLE_METADATA && location.start.len == 0)
        status = base_status_make(BASE_FAILED_PRECONDITION,
                                  "the root tablet moves only when its server dies");
    if (!base_failed(status))
        status = choose(master, &location, ch_bytes_of(request->server), deadline, arena, &to);
    if (!base_failed(status) && strcmp(to->server, location.server) != 0)
        status = tab_master_move(master, &location, ch_bytes_of(request->table), to->server,
                                 deadline, arena);
    if (base_failed(status))
        return outward(status);
    if (ch_call_metadata(call, TAB_RETIRING_KEY).len == 0)
        tab_atlas_rest(&master->atlas, location.tablet, ch_in(master->env, BY_HAND_S * CH_S));
    Strata__Tablet__V1__MoveTabletReply *response = CH_MESSAGE(
        arena, Strata__Tablet__V1__MoveTabletReply, strata__tablet__v1__move_tablet_reply);
    response->server = ch_data_str(to->server);
    *reply = response;
    return BASE_STATUS_OK;
}

/* OUT_OF_RANGE: one of the two was on its way to another server, and they are not merged. */
static CH_WAITS struct base_status merge_once(
    struct tab_master *master, const Strata__Tablet__V1__MergeTabletsRequest *request,
    ch_time deadline, struct base_arena *arena, Strata__Tablet__V1__MergeTabletsReply *merged)
{
    struct base_bytes table = ch_bytes_of(request->table);
    struct tab_location left, right;
    BASE_TRY(find(master, table, ch_bytes_of(request->row), deadline, arena, &left));
    if (left.table == TAB_TABLE_METADATA && left.start.len == 0)
        return base_status_make(BASE_FAILED_PRECONDITION, "the root tablet is never merged");
    if (left.end.len == 0)
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "this row is in the table's last tablet, which has no next one");
    BASE_TRY(find(master, table, left.end, deadline, arena, &right));
    merged->start = ch_data_of(left.start);
    merged->end = ch_data_of(right.end);
    return tab_master_merge(master, &left, &right, table, deadline, arena);
}

static CH_WAITS struct base_status on_merge(void *self, struct ch_call *call, const void *message,
                                            void **reply)
{
    struct tab_master *master = self;
    struct base_arena *arena = ch_call_arena(call);
    ch_time deadline = tab_admin_deadline(master, call);
    struct base_status status;
    *reply = CH_MESSAGE(arena, Strata__Tablet__V1__MergeTabletsReply,
                        strata__tablet__v1__merge_tablets_reply);
    do
        status = merge_once(master, message, deadline, arena, *reply);
    while (again(master, &status, deadline));
    tab_master_poke(master);
    return outward(status);
}

static CH_WAITS struct base_status on_list(void *self, struct ch_call *call, const void *message,
                                           void **reply)
{
    struct tab_master *master = self;
    struct base_arena *arena = ch_call_arena(call);
    const Strata__Tablet__V1__ListTabletsRequest *request = message;
    ch_time deadline = tab_admin_deadline(master, call);
    uint64_t number;
    Strata__Tablet__V1__ListTabletsReply *list = *reply = CH_MESSAGE(
        arena, Strata__Tablet__V1__ListTabletsReply, strata__tablet__v1__list_tablets_reply);
    BASE_TRY(number_of(master, ch_bytes_of(request->table), deadline, arena, &number));
    BASE_TRY(tab_meta_list_tablets(master->metadata, number, deadline, arena, &list->tablets, NULL,
                                   &list->n_tablets));
    bool hides = ch_call_identity(call).kind == CH_VIEWER &&
                 tab_keys_have_values(ch_bytes_of(request->table));
    for (size_t i = 0; hides && i < list->n_tablets; i++)
        list->tablets[i] = tab_tablet_meta_hidden(list->tablets[i], arena);
    return BASE_STATUS_OK;
}

static struct base_status on_wake(void *self, struct ch_call *call, const void *request,
                                  void **reply)
{
    tab_master_begin_anew(self);
    *reply = CH_MESSAGE(ch_call_arena(call), Strata__Tablet__V1__WakeReply,
                        strata__tablet__v1__wake_reply);
    return BASE_STATUS_OK;
}

static struct base_status relocate(void *request, Strata__Tablet__V1__TableMeta *table,
                                   struct base_arena *arena, bool *keep)
{
    table->version++;
    return tab_set_locality(table, request);
}

static CH_WAITS struct base_status on_set_locality(void *self, struct ch_call *call,
                                                   const void *message, void **reply)
{
    struct tab_master *master = self;
    const Strata__Tablet__V1__SetLocalityRequest *request = message;
    ch_time deadline = tab_admin_deadline(master, call);
    BASE_TRY(tab_master_check(master));
    BASE_TRY(tab_master_change_table(master, ch_bytes_of(request->table), relocate, (void *)request,
                                     deadline, ch_call_arena(call),
                                     (Strata__Tablet__V1__TableMeta **)reply));
    return tab_master_tell_servers(master, *reply, deadline);
}

void tab_register_master(struct tab_master *master)
{
    const struct ch_service *service = &strata__tablet__v1__tabletmaster__service;
    const struct ch_method *methods = service->methods;
    ch_server_add_service(master->rpc, service);
    tab_register_deleted(master);
    ch_server_handle(master->rpc, &methods[STRATA__TABLET__V1__TABLETMASTER__SET_LOCALITY],
                     on_set_locality, master);
    ch_server_handle(master->rpc, &methods[STRATA__TABLET__V1__TABLETMASTER__WAKE], on_wake,
                     master);
    ch_server_handle(master->rpc, &methods[STRATA__TABLET__V1__TABLETMASTER__SPLIT_TABLET],
                     on_split, master);
    ch_server_handle(master->rpc, &methods[STRATA__TABLET__V1__TABLETMASTER__MERGE_TABLETS],
                     on_merge, master);
    ch_server_handle(master->rpc, &methods[STRATA__TABLET__V1__TABLETMASTER__MOVE_TABLET], on_move,
                     master);
    ch_server_handle(master->rpc, &methods[STRATA__TABLET__V1__TABLETMASTER__LIST_TABLETS], on_list,
                     master);
}
