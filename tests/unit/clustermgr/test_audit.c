/* The clustermaster's audit log is bounded, a flood deletes only its own records, a repeated Append
 * stores nothing, and a restored member goes on exactly as the others do. */
#include "chassis/audit.h"
#include "chassis/version.h"
#include "master/state_audit.h"
#include "ok.h"

enum { DETAILS_BYTES = 2000, FLOOD_BATCHES = 24 /* 6 MB */ };

static struct base_arena arena;

/* The command for `count` records, with ids and seconds from `first`. */
static struct base_bytes batch(CLU_NAMES_PB(AuditRecord__Kind) kind, const char *who, int first,
                               size_t count)
{
    CLU_PB(Command) *command = CLU_NEW(&arena, Command, command);
    CLU_NAMES_PB(AppendAuditRequest) *request =
        CLU_NAMES_NEW(&arena, AppendAuditRequest, append_audit_request);
    const char *details = base_arena_printf(&arena, "%0*d", DETAILS_BYTES, 0);

    command->what_case = STRATA__CLUSTERMGR__V1__COMMAND__WHAT_APPEND_AUDIT;
    command->append_audit = request;
    request->records = BASE_NEW_ARRAY(&arena, CLU_NAMES_PB(AuditRecord) *, count);
    for (; request->n_records < count; first++) {
        CLU_NAMES_PB(AuditRecord) *record = request->records[request->n_records++] =
            CLU_NAMES_NEW(&arena, AuditRecord, audit_record);

        record->time = CH_MESSAGE(&arena, Google__Protobuf__Timestamp, google__protobuf__timestamp);
        record->time->seconds = first;
        record->id = (uint64_t)first;
        record->kind = kind;
        record->who = record->project = ch_data_str(who);
        record->details = ch_data_str(details);
    }
    return ch_proto_bytes(&arena, &command->base);
}

static void apply(struct clu_state *state, struct base_bytes command)
{
    struct base_buf answer = { 0 };

    clu__state_machine(state).apply(state, 1, command, &answer);
    base_buf_free(&answer);
}

static void flood(struct clu_state *state, CLU_NAMES_PB(AuditRecord__Kind) kind, const char *who,
                  int first)
{
    for (int i = 0; i < FLOOD_BATCHES; i++)
        apply(state, batch(kind, who, first + i * CH_AUDIT_BATCH_MAX, CH_AUDIT_BATCH_MAX));
}

/* Reads all pages. */
static size_t count_of(const struct clu_state *state, const char *who, int64_t since_s)
{
    CLU_NAMES_PB(ListAuditRequest) request = STRATA__CHASSIS__V1__LIST_AUDIT_REQUEST__INIT;
    size_t count = 0;

    request.who = ch_data_str(who);
    request.since_us = since_s * 1000000;
    for (;;) {
        CLU_NAMES_PB(ListAuditReply) *reply = clu__audit_list(state, &request, &arena);

        count += reply->n_records;
        if (!reply->more)
            return count;
        request.before = reply->records[reply->n_records - 1]->sequence;
    }
}

static struct base_bytes snapshot(struct clu_state *state)
{
    struct base_buf out = { 0 };

    clu__state_save(state, &out);
    return base_buf_keep(&arena, &out);
}

Test(clu_audit, a_flood_deletes_only_its_own_oldest_records)
{
    struct clu_state *state = clu__state_new(), *restored = clu__state_new();

    apply(state, batch(CLU_AUDIT_KIND(CLUSTER), "anna", 1, 10));
    apply(state, batch(CLU_AUDIT_KIND(PROJECT), "quiet", 100, 10));
    flood(state, CLU_AUDIT_KIND(PROJECT), "loud", 10000);
    flood(state, CLU_AUDIT_KIND(REFUSED), "nobody", 20000);
    cr_assert_eq(count_of(state, "anna", 0), 10);
    cr_assert_eq(count_of(state, "quiet", 0), 10);
    cr_assert_gt(count_of(state, "loud", 0), 2000);
    cr_assert_eq(count_of(state, "loud", 10000 + FLOOD_BATCHES * CH_AUDIT_BATCH_MAX - 1500), 1500);
    cr_assert_leq(snapshot(state).len,
                  CLU_AUDIT_PROJECTS_BYTES + CLU_AUDIT_REFUSED_BYTES + 20 * DETAILS_BYTES);

    OK(clu__state_restore(restored, snapshot(state)));
    flood(state, CLU_AUDIT_KIND(PROJECT), "rude", 30000);
    flood(restored, CLU_AUDIT_KIND(PROJECT), "rude", 30000);
    cr_assert(base_bytes_eq(snapshot(state), snapshot(restored)));
    cr_assert_eq(count_of(restored, "quiet", 0), 10);
    cr_assert_gt(count_of(restored, "loud", 0), 1000, "two floods get half each");
    clu__state_free(state);
    clu__state_free(restored);
    base_arena_free(&arena);
}

Test(clu_audit, a_repeated_append_stores_nothing_and_needs_level_4)
{
    struct clu_state *state = clu__state_new();
    struct base_bytes first = batch(CLU_AUDIT_KIND(CLUSTER), "anna", 1, 3);

    cr_assert_eq(clu__state_machine(state).level(state, first), 4);
    cr_assert_eq(ch_encoded_level(CLU_DESCRIPTOR(cell_state), snapshot(state)), 1);
    apply(state, first);
    apply(state, batch(CLU_AUDIT_KIND(CLUSTER), "bob", 10, 1));
    OK(clu__state_restore(state, snapshot(state)));
    apply(state, first);
    cr_assert_eq(count_of(state, "", 0), 4);
    clu__state_free(state);
    base_arena_free(&arena);
}
