/* A damaged prepared query or resume token is refused. A forged one, whose checksum is right, and
 * damaged parameters are refused or run, and do no harm. */
#include "base/codec.h"
#include "bed.h"
#include "fuzz.h"

static const char *const queries[] = {
    "SELECT *, CURRENT_DATE('+1') FROM t WHERE _key IN UNNEST(@ks) LIMIT 3",
    "SELECT * FROM (SELECT f[@k] FROM t ORDER BY _key DESC LIMIT 9 OFFSET 1) LIMIT @i",
    "SELECT SUM(n['x']) FROM UNPACK(SELECT * FROM t(with_history => TRUE, latest_n => @i))",
    "SELECT @i, @k, @ks LIMIT 1",
};

static bool damage_field(struct bed *bed, ProtobufCBinaryData *field, struct base_buf *bytes)
{
    bool forged = fuzz_below(4);
    base_buf_put(bytes, field->data, field->len - (forged ? 4 : 0));
    bool replaced = fuzz_damage(bytes);
    if (forged)
        base_buf_put_le32(bytes, base_crc32c(0, bytes->data, bytes->len));
    bool changed = bytes->len && !base_bytes_eq(base_buf_bytes(bytes), ch_bytes_of(*field));
    *field = ch_data_of(base_buf_bytes(bytes));
    bed_execute(bed);
    BASE_ASSERT(forged || replaced || !changed || bed->code == BASE_INVALID_ARGUMENT);
    return bed->code == BASE_OK;
}

static bool damage_parameters(struct bed *bed, struct base_buf *bytes)
{
    ProtobufCBinaryData prepared = bed->request->prepared_query;
    bed->request->prepared_query.len = 0;
    ch_proto_encode(&bed->request->base, bytes);
    fuzz_damage(bytes);
    if (base_status_drop(ch_proto_decode(bed->request->base.descriptor, base_buf_bytes(bytes),
                                         &bed->arena, (ProtobufCMessage **)&bed->request)) !=
        BASE_OK)
        return false;
    bed->request->prepared_query = prepared;
    bed_execute(bed);
    return bed->code == BASE_OK;
}

static bool one_round(void)
{
    struct base_buf bytes = { 0 };
    struct bed bed;
    size_t what = fuzz_below(3);
    bed_init(&bed);
    bed_query(&bed, base_bytes_str(queries[fuzz_below(4)]));
    BASE_ASSERT(bed.code == BASE_OK);
    if (what == 0)
        bed.request->resume_token = bed.tokens[fuzz_below(bed.token_count)].token;
    bool accepted =
        what == 2
            ? damage_parameters(&bed, &bytes)
            : damage_field(&bed, what ? &bed.request->prepared_query : &bed.request->resume_token,
                           &bytes);
    base_buf_free(&bytes);
    bed_destroy(&bed);
    return accepted;
}

int main(int argc, char **argv)
{
    return fuzz_main(argc, argv, one_round);
}
