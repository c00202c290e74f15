/* chassis/rest.h: unary gRPC methods by REST, routed from a table (gRPC transcoding, as in
 * google.api.http).
 *
 *     { "PATCH", "/v2/{table.name=projects/+/instances/+/tables/+}", "table", SERVICE, METHOD }
 *
 * The request is made from the body, the URL's query, and the path, which has the last word. Bodies
 * are proto3 JSON or application/x-protobuf, and the reply is in the request's format. A query
 * parameter that names no field is ignored, since clients add their own. Each request is a visit
 * (visit.h), so it needs the same credentials as the gRPC call.
 *
 * In JSON, an Any is written as "@type" and the fields of its message. That works for every type of
 * the .proto files of the routes' services, of the files that those import, and of google.rpc's
 * error details. So a service's file must import the types that its operations hold. */
#ifndef CHASSIS_REST_H
#define CHASSIS_REST_H

#include "chassis/http.h"
#include "chassis/rpc_server.h"

struct ch_rest_route {
    const char *verb;
    /* "+" is one segment, and "++" is one or more. "{FIELD=PATTERN}" sets a field to what the
     * pattern matches. A path has at most two of those. */
    const char *path;
    const char *body; /* the field that the body is; "*": the whole request; NULL: none */
    const struct ch_service *service;
    size_t method; /* in the service's methods */
};

struct ch_rest_api {
    const struct ch_rest_route *routes; /* the first that matches counts */
    size_t route_count;
    /* Further types that an Any may hold, as in proto_any.h. Most APIs leave it NULL. */
    const ProtobufCMessageDescriptor *const *types;
    /* Answers a request, which it may change. Both messages live in `arena`. */
    struct base_status (*run)(void *self, const struct ch_method *method, void *request,
                              struct base_arena *arena, void **reply) CH_WAITS_SLOT;
};

/* The whole of an HTTP handler. "/" answers 200, and "/readyz" 200 or 503 (ch_server_set_probe),
 * both without credentials. A path without a route gets 404. */
void ch_rest_serve(struct ch_server *server, const struct ch_rest_api *api, void *self,
                   const struct ch_http_request *request, struct ch_http_reply *reply) CH_WAITS;
/* Answers with a failed status, in the request's format. */
void ch_rest_fail(const struct ch_http_request *request, const struct base_status *status,
                  struct ch_http_reply *reply);

#endif
