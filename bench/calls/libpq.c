/* libpq.c: the transport to PostgreSQL (connection.h). A connection has one call at a time. */
#include <libpq-fe.h>

#include "connection.h"

enum { STATEMENTS_MAX = 7, PARAMETERS_MAX = 2 };
static const char DEADLOCK_DETECTED[] = "40P01";

struct session {
    const struct connection_options *options;
    PGconn *server;
    struct call call;
    const char *prepared[STATEMENTS_MAX];
};

static void must(const struct session *self, bool succeeded)
{
    if (!succeeded)
        bench_must(base_status_make(BASE_UNAVAILABLE, "%s", PQerrorMessage(self->server)));
}

static void *session_new(const struct connection_options *options)
{
    struct session *self = base_calloc(1, sizeof(*self));
    self->options = options;
    self->server = PQconnectdb(options->target);
    must(self, PQstatus(self->server) == CONNECTION_OK);
    return self;
}

static void session_free(void *arg)
{
    struct session *self = arg;
    PQfinish(self->server);
    base_buf_free(&self->call.request);
    base_buf_free(&self->call.reply);
    free(self);
}

/* Returns the statement's name. */
static const char *prepare(struct session *self, const char *statement)
{
    static const char *const NAMES[STATEMENTS_MAX] = { "a", "b", "c", "d", "e", "f", "g" };
    size_t i = 0;
    while (i < STATEMENTS_MAX && self->prepared[i] && self->prepared[i] != statement)
        i++;
    BASE_ASSERT(i < STATEMENTS_MAX);
    if (!self->prepared[i]) {
        PGresult *result = PQprepare(self->server, NAMES[i], statement, 0, NULL);
        must(self, PQresultStatus(result) == PGRES_COMMAND_OK);
        PQclear(result);
        self->prepared[i] = statement;
    }
    return NAMES[i];
}

static void session_send(void *arg, struct pollfd *wanted)
{
    struct session *self = arg;
    struct call *call = &self->call;
    *wanted = (struct pollfd){ PQsocket(self->server), POLLIN };
    if (call->open || !self->options->next(self->options->arg, call))
        return;
    const char *parameters[PARAMETERS_MAX], *name = prepare(self, call->method);
    int count = 0;
    for (size_t at = 0; at < call->request.len; at += strlen(parameters[count++]) + 1) {
        BASE_ASSERT(count < PARAMETERS_MAX);
        parameters[count] = (const char *)call->request.data + at;
    }
    call->open = true;
    must(self, PQsendQueryPrepared(self->server, name, count, parameters, NULL, NULL, 0));
}

static void reply_write(struct base_buf *reply, PGresult *result)
{
    int columns = PQnfields(result);
    base_buf_clear(reply);
    if (columns == 0)
        base_buf_put_bytes(reply, base_bytes_str(PQcmdTuples(result)));
    for (int row = 0; row < PQntuples(result); row++) {
        for (int column = 0; column < columns; column++) {
            base_buf_put_bytes(reply, base_bytes_str(PQgetvalue(result, row, column)));
            base_buf_put_u8(reply, column + 1 < columns ? '\t' : '\n');
        }
    }
    base_buf_put_u8(reply, 0);
}

static void session_receive(void *arg)
{
    struct session *self = arg;
    must(self, PQconsumeInput(self->server));
    while (self->call.open && !PQisBusy(self->server)) {
        PGresult *result = PQgetResult(self->server);
        if (result) {
            const char *state = PQresultErrorField(result, PG_DIAG_SQLSTATE);
            bool is_deadlock = state && strcmp(state, DEADLOCK_DETECTED) == 0;
            must(self, is_deadlock || PQresultStatus(result) != PGRES_FATAL_ERROR);
            self->call.status = is_deadlock ? BASE_ABORTED : BASE_OK;
            reply_write(&self->call.reply, result);
            PQclear(result);
        } else {
            self->call.open = false;
            self->options->ended(self->options->arg, &self->call);
        }
    }
}

const struct transport TRANSPORT_LIBPQ = { session_new, session_free, session_send,
                                           session_receive };
