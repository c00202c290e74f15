/* pb.h: short names for this layer's protobuf messages. CLU_PB(Task) is the type; CLU_NEW(arena,
 * Task, task) makes one in an arena. */
#ifndef CLU_PB_H
#define CLU_PB_H

#include <stdlib.h>
#include <string.h>

#include "chassis/proto.h"
#include "strata/clustermgr/v1/agent.strata.h"
#include "strata/clustermgr/v1/cell.strata.h"
#include "strata/chassis/v1/names.strata.h"
#include "strata/clustermgr/v1/state.strata.h"

#define CLU_PB(Type) Strata__Clustermgr__V1__##Type
#define CLU_NEW(arena, Type, lower) \
    CH_MESSAGE(arena, Strata__Clustermgr__V1__##Type, strata__clustermgr__v1__##lower)
#define CLU_DESCRIPTOR(lower) (&strata__clustermgr__v1__##lower##__descriptor)
#define CLU_METHOD(service, METHOD) \
    (&strata__clustermgr__v1__##service##__service.methods[STRATA__CLUSTERMGR__V1__##METHOD])
/* Those of the names and locks, which are the chassis' protocol. */
#define CLU_NAMES_PB(Type) Strata__Chassis__V1__##Type
#define CLU_NAMES_NEW(arena, Type, lower) \
    CH_MESSAGE(arena, Strata__Chassis__V1__##Type, strata__chassis__v1__##lower)
#define CLU_NAMES_METHOD(METHOD) \
    (&strata__chassis__v1__names__service.methods[STRATA__CHASSIS__V1__NAMES__##METHOD])
#define CLU_TASK(STATE) STRATA__CLUSTERMGR__V1__TASK_STATE__TASK_##STATE
#define CLU_EVERY(WHAT) STRATA__CLUSTERMGR__V1__EVERY__EVERY_##WHAT
#define CLU_MACHINE(MODE) STRATA__CLUSTERMGR__V1__MACHINE_MODE__MACHINE_##MODE
#define CLU_LINK(FAILURE) STRATA__CLUSTERMGR__V1__LINK_FAILURE__LINK_##FAILURE

enum { CLU_SLOTS = 96, CLU_USAGE_MS = 10000, CLU_REPORT_MS = 500, CLU_ADDRESS_MAX = 256 };
enum {
    CLU_PROBED_NEIGHBOURS = 2, /* machines that an agent probes without a suspicion */
    CLU_PROBED_LINKS_MAX = 16,
    CLU_DISK_HANGS_MS = 5000,    /* for one sync */
    CLU_LINK_FAULT_MS = 1900,    /* five rounds of probes; a shorter failure degrades no machine */
    CLU_LINK_FAULT_PERCENT = 15, /* of probes; nor does a smaller loss */
};

/* The host of "host:port". */
static inline struct base_bytes clu_host_of(struct base_bytes address)
{
    const uint8_t *colon = address.len ? memrchr(address.data, ':', address.len) : NULL;

    return colon ? base_bytes(address.data, (size_t)(colon - address.data)) : address;
}

/* The cell's slack (clu__slack), as an agent learns it. */
static inline uint32_t clu_slack_of(const CLU_PB(ReportReply) * reply)
{
    return reply->heartbeat_ms > CLU_REPORT_MS ? reply->heartbeat_ms / CLU_REPORT_MS : 1;
}

/* The length of a slot of a job's history: a quarter of an hour, when its period is a day. */
static inline uint32_t clu_slot_ms(const CLU_PB(Autoscale) * autoscale)
{
    return (autoscale->period_ms ? autoscale->period_ms : 24 * 3600 * 1000) / CLU_SLOTS;
}

/* How often agents measure a job's load, and the clustermaster looks at it. */
static inline uint32_t clu_usage_ms(const CLU_PB(JobSpec) * spec)
{
    uint32_t slot_ms = spec->autoscale ? clu_slot_ms(spec->autoscale) : CLU_USAGE_MS;

    return slot_ms < CLU_USAGE_MS ? slot_ms : CLU_USAGE_MS;
}

/* A NUL-terminated copy of a field. */
static inline char *clu_str(struct base_arena *arena, ProtobufCBinaryData data)
{
    return base_bytes_cstr(arena, ch_bytes_of(data));
}

/* A text as a field. With an arena it is copied there; with NULL it is borrowed. */
static inline ProtobufCBinaryData clu_data(struct base_arena *arena, const char *text)
{
    return ch_data_str(arena ? base_arena_strdup(arena, text) : text);
}

static inline bool clu_str_same(const char *text, ProtobufCBinaryData data)
{
    return base_bytes_eq_str(ch_bytes_of(data), text);
}

/* Replaces the heap string *to by a copy of `from`. */
static inline void clu__str_set(char **to, struct base_bytes from)
{
    char *copy = base_bytes_strdup(from);

    free(*to);
    *to = copy;
}

#endif
