/* sessions.c: inserts entities of the kind Session, which have scattered ids and expire at once. */
#include <time.h>

#include "../workload.h"
#include "entities.h"

struct sessions {
    const char *project;
};

static void next(void *arg, struct call *call, uint64_t *position, struct base_arena *scratch)
{
    const struct sessions *self = arg;
    DS(CommitRequest) *commit = ds_commit(scratch, self->project, WORKLOAD_COMMIT_ROWS, NULL);
    DS(Value) *expires = DS_NEW(scratch, Value, value);
    expires->value_type_case = DS_IS(VALUE__VALUE_TYPE_TIMESTAMP_VALUE);
    expires->timestamp_value =
        CH_MESSAGE(scratch, Google__Protobuf__Timestamp, google__protobuf__timestamp);
    expires->timestamp_value->seconds = time(NULL);
    while (commit->n_mutations < WORKLOAD_COMMIT_ROWS) {
        int64_t id = workload_scattered_id((*position)++);
        DS(Mutation) *upsert =
            ds_upsert(scratch, ds_key(scratch, self->project, "Session", NULL, id), 2);
        ds_property(scratch, upsert, "expires", expires);
        ds_property(scratch, upsert, "user", ds_integer(scratch, id));
        commit->mutations[commit->n_mutations++] = upsert;
    }
    call_set_message(call, DS_METHOD(COMMIT)->path, ch_proto_bytes(scratch, &commit->base));
}

static bool check(void *arg, const struct call *call, struct base_arena *scratch)
{
    struct base_bytes rest = base_buf_bytes(&call->reply), message;
    ProtobufCMessage *reply;
    if (!call_take_message(&rest, &message))
        return false;
    bench_must(ch_proto_decode(DS_METHOD(COMMIT)->reply, message, scratch, &reply));
    return ((DS(CommitResponse) *)reply)->n_mutation_results == WORKLOAD_COMMIT_ROWS;
}

bool sessions_open(struct base_arena *arena, const struct workload_options *options,
                   struct workload *workload)
{
    if (options->postgres || strcmp(options->operation, "sessions-insert") != 0)
        return false;
    struct sessions *self = BASE_NEW(arena, struct sessions);
    self->project = options->project;
    *workload = (struct workload){ self, 0, next, check, NULL };
    return true;
}
