/* prepared.c: prepared queries and resume tokens. Servers keep nothing between calls.
 *
 *   prepared query  'Q', the PrepareQueryRequest, 00 and the CRC-32C of a row key schema or a
 *                   view's key if there is one, for each family its name and type, "/" and the
 *                   CRC-32C of its logical views if it reads any; CRC-32C
 *   resume token    'R', fingerprint, CURRENT_TIMESTAMP, the last row key read (empty at the end of
 *                   the results), for each LIMIT the rows that it has seen, 01 if the read is
 *                   ordered_by_fields; CRC-32C
 *
 * Numbers are varints, and bytes follow their length. Neither is signed, because a client gains
 * nothing by forging one: the table is looked up in the instance that the call itself names. */
#include "base/codec.h"
#include "query.h"

enum { PREPARED = 'Q', TOKEN = 'R', PREPARED_BYTES_MAX = 1 << 20 };

static void seal(struct base_buf *buf)
{
    base_buf_put_le32(buf, base_crc32c(0, buf->data, buf->len));
}

static bool unseal(struct base_bytes *in, uint8_t tag)
{
    if (in->len < 5 || in->len > PREPARED_BYTES_MAX || in->data[0] != tag ||
        base_get_le32(in->data + in->len - 4) != base_crc32c(0, in->data, in->len - 4))
        return false;
    *in = sql_slice(*in, 1, in->len - 4);
    return true;
}

/* ---- prepared queries ---- */

static void put_family(struct base_buf *buf, const struct sql_family *family)
{
    base_buf_put_lenbytes(buf, family->name);
    base_buf_put_varint(buf, family->int64);
}

/* No family has an empty name. */
static void put_key_schema(struct base_buf *buf, const struct sql_table *table,
                           struct base_arena *arena)
{
    if (!table->key_schema && table->view_key.len == 0)
        return;
    struct base_bytes schema =
        table->key_schema ? ch_proto_bytes(arena, &table->key_schema->base) : table->view_key;
    base_buf_put_u8(buf, 0);
    base_buf_put_le32(buf, base_crc32c(0, schema.data, schema.len));
}

/* No family is named "/". */
static void put_views(struct base_buf *buf, const struct sql_query *query)
{
    if (!query->source.view)
        return;
    base_buf_put_lenbytes(buf, BASE_BYTES_LIT("/"));
    base_buf_put_le32(buf, query->views_crc);
}

struct base_bytes sql_prepared(const struct sql_query *query, struct base_arena *arena)
{
    struct base_buf buf = { 0 };
    base_buf_put_u8(&buf, PREPARED);
    base_buf_put_varint(&buf, ch_proto_size(&query->prepare->base));
    ch_proto_encode(&query->prepare->base, &buf);
    put_key_schema(&buf, &query->scan.table, arena);
    for (size_t i = 0; i < query->scan.table.family_count; i++)
        put_family(&buf, &query->scan.table.families[i]);
    put_views(&buf, query);
    seal(&buf);
    return base_buf_keep(arena, &buf);
}

void sql_prepared_take(struct sql_query *query)
{
    struct base_bytes in = ch_bytes_of(query->execute->prepared_query), request;
    Google__Bigtable__V2__PrepareQueryRequest *prepare;
    if (unseal(&in, PREPARED) && base_take_lenbytes(&in, &request) &&
        base_status_drop(ch_proto_decode(&google__bigtable__v2__prepare_query_request__descriptor,
                                         request, &query->arena, (ProtobufCMessage **)&prepare)) ==
            BASE_OK &&
        base_bytes_eq(ch_bytes_of(prepare->instance_name),
                      ch_bytes_of(query->execute->instance_name))) {
        query->prepare = prepare;
        query->prepared_families = in;
    } else {
        sql_fail(&query->work, BASE_INVALID_ARGUMENT,
                 "prepared_query is not what PrepareQuery returned for this instance");
    }
}

/* A client that has rows cannot prepare again. So a resumed query overlooks new columns. */
void sql_prepared_check(struct sql_query *query)
{
    struct sql_table *table = &query->scan.table;
    struct sql_family *known =
        BASE_NEW_ARRAY(&query->arena, struct sql_family, table->family_count);
    struct base_bytes rest = query->prepared_families;
    struct base_buf one = { 0 };
    size_t count = 0;
    put_key_schema(&one, table, &query->arena);
    bool newer = !base_bytes_starts_with(rest, base_buf_bytes(&one));
    if (newer)
        table->key_schema = NULL;
    else
        rest = sql_slice(rest, one.len, rest.len);
    for (size_t i = 0; i < table->family_count; i++) {
        base_buf_clear(&one);
        put_family(&one, &table->families[i]);
        if (!base_bytes_starts_with(rest, base_buf_bytes(&one)))
            continue;
        rest = sql_slice(rest, one.len, rest.len);
        known[count++] = table->families[i];
    }
    base_buf_clear(&one);
    put_views(&one, query);
    bool changed = (newer && table->view_key.len) || !base_bytes_eq(rest, base_buf_bytes(&one));
    base_buf_free(&one);
    if (changed ||
        ((newer || count < table->family_count) && query->execute->resume_token.len == 0))
        sql_fail(&query->work, BASE_FAILED_PRECONDITION,
                 "The prepared query has expired, because a logical view, the table's column "
                 "families or its row key schema have changed. Prepare it again");
    table->families = known;
    table->family_count = count;
}

/* ---- resume tokens ---- */

void sql_token_put(struct sql_query *query)
{
    struct base_buf *token = &query->token;
    base_buf_clear(token);
    base_buf_put_u8(token, TOKEN);
    base_buf_put_varint(token, query->fingerprint);
    base_buf_put_varint(token, (uint64_t)query->work.now_us);
    base_buf_put_lenbytes(token,
                          query->over ? BASE_BYTES_EMPTY : base_buf_bytes(&query->scan.last_key));
    for (size_t i = 0; i < query->stage_count; i++)
        if (query->stages[i]->kind == STAGE_LIMIT)
            base_buf_put_varint(token, query->stages[i]->seen);
    /* An older server must refuse such a token, because it may read in the other direction. */
    if (query->scan.ordered_by_fields && !query->over)
        base_buf_put_u8(token, 1);
    seal(token);
}

void sql_token_take(struct sql_query *query)
{
    struct base_bytes in = ch_bytes_of(query->execute->resume_token), key = BASE_BYTES_EMPTY;
    uint64_t fingerprint, now_us = 0;
    bool good = unseal(&in, TOKEN) && base_take_varint(&in, &fingerprint) &&
                fingerprint == query->fingerprint && base_take_varint(&in, &now_us) &&
                base_take_lenbytes(&in, &key);
    for (size_t i = 0; good && i < query->stage_count; i++)
        if (query->stages[i]->kind == STAGE_LIMIT)
            good = base_take_varint(&in, &query->stages[i]->seen);
    query->scan.ordered_by_fields = base_bytes_eq(in, BASE_BYTES_LIT("\1"));
    if (!good || (in.len && !query->scan.ordered_by_fields))
        sql_fail(&query->work, BASE_INVALID_ARGUMENT,
                 "resume_token does not belong to this query with these parameters and columns");
    query->work.now_us = (int64_t)now_us;
    query->over = key.len == 0;
    base_buf_put_bytes(&query->scan.last_key, key);
}
