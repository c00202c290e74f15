/* service_int.h (private to chassis): a running service, for its admin pages. */
#ifndef CHASSIS_SERVICE_INT_H
#define CHASSIS_SERVICE_INT_H

#include "chassis/keys.h"
#include "chassis/leader.h"
#include "chassis/service.h"
#include "chassis/version.h"
#include "config_int.h"
#include "env/env_int.h"

enum { CH__TABLES = 2 }; /* common, the service's own */

struct ch__service {
    struct ch_env *env;
    const struct ch_service_def *def;
    struct base_arena arena; /* configuration */
    struct ch_service_config common;
    struct ch_config_table tables[CH__TABLES];
    void *configs[CH__TABLES];
    size_t config_sizes[CH__TABLES];
    struct ch__config_live live;
    struct ch_naming *naming;
    struct ch_leader *own_group; /* of a clustermaster, for its audit records; else NULL */
    struct ch_server *server;
    struct ch_http_handler http;    /* of the front door; it calls `inner` */
    struct ch_http_handler inner;   /* the service's own */
    struct ch_http_allowed allowed; /* the checked values of --allow-host and --allow-origin */
    struct ch_keys *keys;           /* NULL: clients need none */
    struct ch_http_server *admin;
    struct ch__sampler *sampler;
    void *self;
    bool started; /* start() returned OK */
    bool up;      /* serve() returned OK: now only a failure or a signal stops the service */
    struct base_status failure;
    struct ch_gate gate;
    ch_time begun;
    bool exporting;
    struct ch_name_watch *settings; /* NULL: it follows none */
    bool settings_known;            /* it has applied them once */
    struct ch_cond time_asked, level_heard, settings_applied;
};

/* ---- cluster_time.c ---- */
/* Follows the cluster's time from now on. Unless the service reports its machine's clock, it waits
 * until the time is known. */
struct base_status ch__time_follow(struct ch__service *service) CH_WAITS BASE_MUST_CHECK;

/* ---- level.c ---- */
/* Follows the cluster's feature level from now on, and waits until that is known to be at least the
 * floor. A lower one fails the service. */
struct base_status ch__level_follow(struct ch__service *service) CH_WAITS BASE_MUST_CHECK;

/* ---- settings.c ---- */
struct base_status ch__settings_follow(struct ch__service *service) BASE_MUST_CHECK;
void ch__settings_apply(struct ch__service *service);
/* Waits until the cluster's settings have been applied once, if the service follows them. */
struct base_status ch__settings_wait(struct ch__service *service) CH_WAITS BASE_MUST_CHECK;

/* ---- trace_export.c ---- */
/* After each change of --trace-collector. INVALID_ARGUMENT: that is no address. */
struct base_status ch__export_start(struct ch__service *service) BASE_MUST_CHECK;

/* ---- meter.c: before the server starts, and after the service has stopped ---- */
struct base_status ch__meter_start(struct ch__service *service) BASE_MUST_CHECK;
void ch__meter_stop(struct ch__service *service) CH_WAITS;

/* ---- admin.c ---- */
/* The handler of the admin port; it borrows the service. */
struct ch_http_handler ch__admin_handler(struct ch__service *service);
/* Serves the same pages by RPC. Before the server starts. */
void ch__admin_register(struct ch__service *service);

/* ---- vitals.c ---- */
/* Before the server starts. */
void ch__vitals_register(struct ch__service *service);

#endif
