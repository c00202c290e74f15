/* state.c: see state.h. */
#include "state.h"

#include <stdlib.h>
#include <sys/param.h>

#include "chassis/fault.h"
#include "chassis/sim.h"
#include "server/api/data.h"
#include "tablet/client_chunks.h"

enum { WRITE_BYTES = 64 << 10, WRITES_AT_ONCE = 8, SHOWN_KEY_MAX = 256 };
enum { RESERVE_BYTES = 32 << 20 }; /* of full disks, which is left to the deletions of clients */

typedef Strata__Tablet__V1__ViewProgress progress_t;

/* ---- reading ---- */

struct scanning {
    struct tab_scan scan;
    struct tab_chunk_reader reader;
    struct base_arena message;
    size_t cells_max; /* TAB_SOURCE_ROW_CELLS, or less in a simulation */
    bool ended;
};

static bool is_too_large(const struct scanning *scanning, const struct tab_cell *cells,
                         size_t count, size_t bytes)
{
    for (size_t i = 0; i < count; i++)
        bytes += cells[i].qualifier.len + cells[i].value.len;
    return count > scanning->cells_max || bytes > TAB_SOURCE_ROW_BYTES;
}

static CH_WAITS bool on_row(void *self, const struct tab_row *row)
{
    struct scanning *scanning = self;
    struct tab_row bare = { row->key };
    if (scanning->scan.bounded && is_too_large(scanning, row->cells, row->cell_count, 0))
        row = &bare;
    scanning->ended = !scanning->scan.fn(scanning->scan.self, row) || row->cell_count == 0;
    ch_yield_background();
    return !scanning->ended;
}

/* Within a row the batch keeps its turn, because the row may be large. */
static CH_WAITS struct base_status receive(struct scanning *scanning,
                                           struct ch_client_stream *stream, void **message)
{
    struct tab_view_state *owner = scanning->scan.owner;
    base_arena_reset(&scanning->message);
    if (!owner || scanning->reader.in_row)
        return ch_stream_recv(stream, &scanning->message, message);
    owner->waits_since = ch_now(owner->server->env);
    BASE_TRY(ch_stream_recv(stream, &scanning->message, message));
    owner->waits_since = 0;
    return owner->turn == TAB_TURN_PREEMPTED ? tab_turn_take(owner) : BASE_STATUS_OK;
}

static CH_WAITS struct base_status take_rows(struct scanning *scanning,
                                             struct ch_client_stream *stream)
{
    Google__Bigtable__V2__ReadRowsRequest request = GOOGLE__BIGTABLE__V2__READ_ROWS_REQUEST__INIT;
    const struct tab_scan *scan = &scanning->scan;
    struct tab_chunk_reader *reader = &scanning->reader;
    request.table_name = ch_data_str(scan->table);
    request.rows = tab_rowset_make(scan->spans, scan->span_count, &scanning->message);
    request.rows_limit = scan->rows_max;
    request.filter = (void *)scan->filter;
    BASE_TRY(ch_stream_send(stream, &request));
    BASE_TRY(ch_stream_close_send(stream));
    while (!scanning->ended) {
        Google__Bigtable__V2__ReadRowsResponse *message;
        BASE_TRY(receive(scanning, stream, (void **)&message));
        if (!message)
            break;
        BASE_TRY(tab_chunk_reader_take(reader, message, on_row, scanning));
        if (!scanning->ended && scan->bounded && reader->in_row &&
            is_too_large(scanning, reader->cells, reader->cell_count,
                         reader->in_cell ? reader->value.len : 0))
            on_row(scanning, &(struct tab_row){ reader->key });
    }
    return BASE_STATUS_OK;
}

struct base_status tab_scan(struct tab_server *server, struct tab_scan scan, ch_time deadline)
{
    struct scanning scanning = { scan, .cells_max = ch_sim_threshold(server->env, "view row cells",
                                                                     150, TAB_SOURCE_ROW_CELLS) };
    struct ch_call_options options = { .deadline = deadline };
    struct ch_client_stream *stream;
    if (scan.span_count == 0)
        return BASE_STATUS_OK;
    BASE_TRY(tab_read_open(server, &options, &stream));
    tab_chunk_reader_init(&scanning.reader, false);
    struct base_status status = take_rows(&scanning, stream);
    ch_stream_free(stream);
    tab_chunk_reader_destroy(&scanning.reader);
    base_arena_free(&scanning.message);
    return status;
}

struct base_status tab_state_scan(struct tab_view_state *state, struct tab_scan scan)
{
    scan.table = state->table->name;
    scan.owner = state;
    return base_status_wrap(tab_scan(state->server, scan, tab_state_deadline(state)),
                            "read the view's state");
}

/* ---- rows ---- */

struct base_bytes tab_state_key(struct base_arena *arena, enum tab_state_row kind,
                                struct base_bytes first, struct base_bytes second)
{
    uint8_t *key = base_arena_alloc(arena, 1 + first.len + second.len);
    key[0] = kind;
    if (first.len)
        memcpy(key + 1, first.data, first.len);
    if (second.len)
        memcpy(key + 1 + first.len, second.data, second.len);
    return base_bytes(key, 1 + first.len + second.len);
}

struct tab_span tab_state_span(struct base_arena *arena, enum tab_state_row kind,
                               struct base_bytes prefix)
{
    struct base_bytes start = tab_state_key(arena, kind, prefix, BASE_BYTES_EMPTY);
    struct base_buf end = { 0 };
    BASE_ASSERT(base_prefix_end(start, &end));
    return (struct tab_span){ start, base_buf_keep(arena, &end) };
}

void tab_state_put(struct tab_view_state *state, struct base_bytes key, struct base_bytes value)
{
    tab_edit_set_cell(&state->of_state, key, state->table->families, BASE_BYTES_EMPTY, 0, value);
}

void tab_state_delete(struct tab_view_state *state, struct base_bytes key)
{
    tab_edit_delete_row(&state->of_state, key);
}

void tab_state_note_failure(struct tab_view_state *state, struct base_bytes key, bool failed_before,
                            struct base_bytes shown, struct base_bytes error)
{
    struct base_buf value = { 0 };
    if (!failed_before && error.len == 0)
        return;
    key = tab_state_key(&state->arena, TAB_STATE_FAILURE, key, BASE_BYTES_EMPTY);
    state->progress.failed_rows += (error.len > 0) - failed_before;
    base_buf_put_lenbytes(&value, base_bytes(shown.data, MIN(shown.len, SHOWN_KEY_MAX)));
    base_buf_put_bytes(&value, error);
    if (error.len)
        tab_state_put(state, key, base_buf_bytes(&value));
    else
        tab_state_delete(state, key);
    base_buf_free(&value);
}

/* ---- writing a batch ---- */

/* Some rows of one table, which probably lie in one tablet. */
struct piece {
    uint64_t table;
    struct base_bytes entries;
    bool first;
};

struct writing {
    struct tab_view_state *state;
    struct piece *pieces;
    size_t count, next;
    struct base_status status;
};

static struct base_bytes first_row(struct base_bytes entries, struct base_arena *arena)
{
    struct base_buf scratch = { 0 };
    struct base_bytes row;
    tab_edit_next_row(&entries, &scratch, &row);
    return scratch.data ? base_buf_keep(arena, &scratch) : row;
}

static CH_WAITS struct base_status write_piece(struct tab_view_state *state, struct piece piece)
{
    Strata__Tablet__V1__WriteBatchRequest request = STRATA__TABLET__V1__WRITE_BATCH_REQUEST__INIT;
    request.table = piece.table;
    request.batch = state->progress.batch;
    request.first = piece.first;
    request.entries = ch_data_of(piece.entries);
    BASE_TRY(ch_fault(state->server->env, "view_write"));
    while (request.entries.len) {
        Strata__Tablet__V1__WriteBatchReply *reply;
        struct tab_views_call call = { TAB_VIEWS_METHOD(WRITE_BATCH), piece.table,
                                       first_row(ch_bytes_of(request.entries), &state->arena),
                                       &request, tab_state_deadline(state) };
        BASE_TRY(base_status_wrap(
            tab_views_call(state->server, call, &state->arena, (void **)&reply), "write the view"));
        if (reply->written >= request.entries.len)
            break;
        request.entries.data += reply->written;
        request.entries.len -= reply->written;
        tab_metadata_forget(state->server->store.metadata, piece.table, call.row); /* it split */
    }
    return BASE_STATUS_OK;
}

static void write_pieces(void *arg)
{
    CH_FIBER_ENTRY();
    struct writing *writing = arg;
    while (writing->next < writing->count && !base_failed(writing->status)) {
        struct base_status status = write_piece(writing->state, writing->pieces[writing->next++]);
        if (base_failed(writing->status))
            base_status_free(&status);
        else
            writing->status = status;
    }
}

/* A tablet that is not found now is looked for again when its piece is written. */
static CH_WAITS void cut_pieces(struct writing *writing, uint64_t table, struct base_bytes rest)
{
    struct tab_view_state *state = writing->state;
    struct tab_location location = { 0 };
    struct base_buf scratch = { 0 };
    size_t most = ch_sim_threshold(state->server->env, "view write bytes", 64, WRITE_BYTES);
    for (struct piece *piece = NULL; rest.len;) {
        struct base_bytes row, entries = tab_edit_next_row(&rest, &scratch, &row);
        bool moved_on = !piece || !tab_range_holds(location.start, location.end, row);
        if (entries.len == 0) /* the server refuses malformed bytes */
            BASE_ASSERT(base_take_bytes(&rest, rest.len, &entries));
        if (moved_on && base_status_drop(tab_metadata_locate(state->server->store.metadata, table,
                                                             row, tab_state_deadline(state),
                                                             &state->arena, &location)) != BASE_OK)
            location = (struct tab_location){ 0 };
        if (moved_on || piece->entries.len >= most) {
            BASE_GROW(&state->arena, writing->pieces, writing->count);
            piece = &writing->pieces[writing->count++];
            *piece = (struct piece){ table, { entries.data } };
        }
        piece->entries.len += entries.len;
    }
    base_buf_free(&scratch);
}

static CH_WAITS struct base_status write_batch(struct tab_view_state *state,
                                               const progress_t *batch)
{
    struct writing writing = { state };
    cut_pieces(&writing, state->view->table, ch_bytes_of(batch->view_entries));
    cut_pieces(&writing, state->table->table, ch_bytes_of(batch->state_entries));
    ch_gather_many("view writes", MIN(writing.count, WRITES_AT_ONCE), write_pieces, &writing);
    return writing.status;
}

/* ---- committing ---- */

struct entry {
    struct base_bytes row, bytes;
};

static int by_row_and_turn(const void *x, const void *y)
{
    const struct entry *a = x, *b = y;
    return base_bytes_cmp(a->row, b->row)
               ?: (a->bytes.data > b->bytes.data) - (a->bytes.data < b->bytes.data);
}

/* Empties the edit. */
static ProtobufCBinaryData sorted(struct tab_edit *edit, struct base_arena *arena)
{
    struct base_bytes rest = base_buf_bytes(&edit->bytes), key, value;
    ProtobufCBinaryData out = { 0, base_arena_alloc(arena, rest.len + 1) };
    struct entry *entries = NULL;
    size_t count = 0;
    for (const uint8_t *at = rest.data; tab_edit_next(&rest, &key, &value); at = rest.data) {
        if (!count || !base_bytes_starts_with(key, entries[count - 1].row)) {
            BASE_GROW(arena, entries, count);
            entries[count++] = (struct entry){ tab_key_row(key), { at } };
        }
        entries[count - 1].bytes.len += (size_t)(rest.data - at);
    }
    if (count)
        qsort(entries, count, sizeof(*entries), by_row_and_turn);
    for (size_t i = 0; i < count; out.len += entries[i++].bytes.len)
        memcpy(out.data + out.len, entries[i].bytes.data, entries[i].bytes.len);
    tab_edit_free(edit);
    return out;
}

static struct base_bytes progress_key(struct tab_view_state *state)
{
    return tab_state_key(&state->arena, TAB_STATE_PROGRESS, BASE_BYTES_EMPTY, BASE_BYTES_EMPTY);
}

struct base_status tab_state_commit(struct tab_view_state *state)
{
    struct tab_space *space = &state->server->store.space;
    if (tab_batch_bytes(state) && space->bytes_free < RESERVE_BYTES)
        BASE_TRY(tab_space_check(space));
    state->waits_since = ch_now(state->server->env);
    state->progress.batch++;
    progress_t batch = state->progress;
    batch.fill_from = ch_data_of(base_buf_bytes(&state->fill_from));
    batch.view_entries = sorted(&state->of_view, &state->arena);
    batch.state_entries = sorted(&state->of_state, &state->arena);
    tab_state_put(state, progress_key(state), ch_proto_bytes(&state->arena, &batch.base));
    BASE_TRY(write_piece(state, (struct piece){ state->table->table,
                                                base_buf_bytes(&state->of_state.bytes), true }));
    BASE_TRY(write_batch(state, &batch));
    tab_batch_free(state);
    return BASE_STATUS_OK;
}

static bool copy_value(void *buf, const struct tab_row *row)
{
    base_buf_set(buf, row->cells->value);
    return true;
}

struct base_status tab_state_load(struct tab_view_state *state)
{
    struct tab_span row = { progress_key(state), .point = true };
    struct base_buf value = { 0 };
    progress_t *last;
    struct base_status status = tab_state_scan(
        state,
        (struct tab_scan){ .spans = &row, .span_count = 1, .fn = copy_value, .self = &value });
    struct base_bytes bytes = base_buf_keep(&state->arena, &value);
    BASE_TRY(status);
    BASE_TRY(ch_proto_decode(&strata__tablet__v1__view_progress__descriptor, bytes, &state->arena,
                             (ProtobufCMessage **)&last));
    state->progress = *last;
    state->progress.base = (ProtobufCMessage){ last->base.descriptor };
    base_buf_set(&state->fill_from, ch_bytes_of(last->fill_from));
    if (last->state_entries.len)
        ch_sim_probe(state->server->env, "view batch repeated");
    state->waits_since = ch_now(state->server->env);
    BASE_TRY(write_batch(state, last));
    return tab_state_commit(state);
}

void tab_batch_free(struct tab_view_state *state)
{
    tab_edit_free(&state->of_view);
    tab_edit_free(&state->of_state);
    state->last_record_bytes = 0;
    base_arena_free(&state->arena);
}
