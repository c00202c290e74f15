/* requests.c: the jobs that a client asks of a queryserver. */
#include "backup/backup.h"
#include "google/longrunning/operations.pb-c.h"
#include "simulation.h"

struct request {
    const char *method, *json;
};

static struct request write_of(const struct job *job)
{
    const char *key = TEXT("{'path':[{'kind':'A','id':'%d'}]}", job->key + 1),
               *value = TEXT("{'integerValue':'%u'}", job->value),
               *mutation = job->value ? TEXT("'upsert':{'key':%s,'properties':{'a':%s,'b':%s}}",
                                             key, value, value)
                                      : TEXT("'delete':%s", key);
    return (struct request){ "Commit", TEXT("{'projectId':'p','databaseId':'d%d','mode':"
                                            "'NON_TRANSACTIONAL','mutations':[{%s}]}",
                                            job->database, mutation) };
}

static struct request update_of(const struct job *job, const char *field, const char *value)
{
    return (struct request){ "UpdateDatabase",
                             TEXT("{'database':{'name':'%s','%s':'%s_%s',"
                                  "'concurrencyMode':'PESSIMISTIC'},'updateMask':'%s%s'}",
                                  resources[job->database], field, value,
                                  job->on ? "ENABLED" : "DISABLED", field,
                                  job->locks ? ",concurrencyMode" : "") };
}

static struct request request_of(const struct job *job)
{
    const char *name = resources[job->database], *at = bak_time_text(&arena, job->work.at),
               *child = TEXT("'parent':'projects/p','databaseId':'d%d'", job->database);
    switch (job->kind) {
    case CREATE:
        return (struct request){ "CreateDatabase", TEXT("{%s}", child) };
    case DELETE:
        return (struct request){ "DeleteDatabase", TEXT("{'name':'%s'}", name) };
    case PROTECT:
        return update_of(job, "deleteProtectionState", "DELETE_PROTECTION");
    case RETAIN:
        return update_of(job, "pointInTimeRecoveryEnablement", "POINT_IN_TIME_RECOVERY");
    case INDEX:
        return (struct request){
            "FirestoreAdmin/CreateIndex",
            TEXT("{'parent':'%s/collectionGroups/A','index':{'apiScope':'DATASTORE_MODE_API',"
                 "'queryScope':'COLLECTION_GROUP','fields':[{'fieldPath':'a','order':'ASCENDING'},"
                 "{'fieldPath':'b','order':'ASCENDING'}]}}",
                 name)
        };
    case API_CANCEL:
        return (struct request){ "CancelOperation", TEXT("{'name':'%s'}", job->other->name) };
    case API_CLONE:
        return (struct request){ "CloneDatabase",
                                 TEXT("{%s,'tags':{'k':'v'},"
                                      "'pitrSnapshot':{'database':'%s','snapshotTime':'%s'}}",
                                      child, resources[job->work.from], at) };
    case EXPORT:
        return (struct request){
            "ExportDocuments",
            TEXT("{'name':'%s','outputUriPrefix':'gs://bucket/%d','snapshotTime':'%s'}", name,
                 job->number, at)
        };
    case IMPORT:
        return (struct request){ "ImportDocuments",
                                 TEXT("{'name':'%s','inputUriPrefix':'gs://bucket/%d'}", name,
                                      job->other->number) };
    case BULK_DELETE:
        return (struct request){ "BulkDeleteDocuments",
                                 TEXT("{'name':'%s','collectionIds':['A']}", name) };
    default:
        return write_of(job);
    }
}

struct base_status request_run(struct job *job)
{
    struct request request = request_of(job);
    Google__Longrunning__Operation *operation;
    struct base_status status = server_call(job->host, request.method, request.json, &operation);
    if (!job->name)
        return status;
    DEMAND(!base_failed(status) || job->harmed, "an operation is recorded and refused");
    base_status_free(&status);
    ch_time pause = 30 * CH_MS, waited = 0;
    for (operation = NULL; !operation || !operation->done;) {
        rest(pause + waited / 8);
        waited = job->stopped ? 0 : waited + pause + waited / 8;
        DEMAND(waited < 600 * CH_S, "job %d does not end", job->number);
        if (!job->stopped)
            OK(server_call(&hosts[HOSTS], "GetOperation", TEXT("{'name':'%s'}", job->name),
                           &operation));
    }
    if (operation->result_case != GOOGLE__LONGRUNNING__OPERATION__RESULT_ERROR)
        return BASE_STATUS_OK;
    return base_status_make((enum base_code)operation->error->code, "%.*s",
                            BASE_FMT(ch_bytes_of(operation->error->message)));
}
