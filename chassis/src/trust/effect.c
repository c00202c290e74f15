/* effect.c: see chassis/effect.h. Before a method is listed as CH_READS_CLUSTER, check that its
 * replies hold no secret, or that its handler removes secrets for read-only administrators. */
#include "chassis/effect.h"

#include <stdbool.h>
#include <string.h>

static const struct service {
    const char *name;
    const char *cluster, *data; /* the methods that read each, with spaces between them */
} services[] = {
    { "strata.chassis.v1.Audit", "List" },
    { "strata.chassis.v1.Carrier", "Carry" }, /* each call in it is checked too */
    { "strata.chassis.v1.Endpoint", "GetLoad" },
    { "strata.chassis.v1.Metrics", "FindPage" },
    { "strata.chassis.v1.Names", "List Watch GetTime" },
    { "strata.chassis.v1.Pages", "Get" },
    { "strata.chassis.v1.Process", "ListTroubles ListEvents GetHeat GetVersion" },
    { "strata.chassis.v1.QueryStats", "GetQueryStats" }, /* names, but no values */
    { "strata.chassis.v1.Tracer", "FindTraces" },
    { "strata.clustermgr.v1.Agent", "ReadLog" },
    { "strata.clustermgr.v1.Cell", "ListJobs ListTasks ListMachines Why" },
    { "strata.clustermgr.v1.History", "Sum" },
    /* Refresh renews only the caller's own certificate. */
    { "strata.clustermgr.v1.Roster", "Refresh ListMasters GetRotation" },
    { "strata.clustermgr.v1.Survivor", NULL, "ListLogFiles ReadLogFile" }, /* logs have secrets */
    { "strata.clustermgr.v1.Versions", "ListVersions" },
    { "strata.consensus.v1.Consensus", "GetGroup" },
    { "strata.blockstore.v1.BlockMaster", "GetLayout Stat List GetSpace GetStatus" },
    { "strata.blockstore.v1.BlockServer", "GetReplicas", "Read ReadBatch" },
    { "strata.tablet.v1.Statistics", "EstimateTable EstimateTablets" },
    { "strata.tablet.v1.Tabletmaster", "ListTablets ListDeletedTables" },
    { "strata.tablet.v1.Tabletserver", "Report", "Locate ReadRow ReadPages MetaScan" },
    { "strata.tablet.v1.Views", "ListViewStates", "GetViewState ReadChanges ListChangeTimes" },
    { "strata.txlayer.v1.Placement", "ListShards" },
    { "strata.txlayer.v1.Recovery", "InspectShard" },
    { "strata.txlayer.v1.TxLayer", "Locate ListDatabases Survey",
      "ReadTimestamp Get Scan ScanMany Recent RecentMany ListPrepared" },
    { "strata.queryapi.v1.AdHoc", NULL, "RunQuery RunAggregationQuery" },
    { "strata.queryapi.v1.Indexes", "List ListBuilds" },
    { "strata.queryapi.v1.Ledger", "Read" },
    /* The console answers these itself, by calling others. */
    { "strata.console.v1.Data", "ListDatabases ListTables FindTables GetTableStats ListViews",
      "BrowseRows RunSql" },
    { "strata.console.v1.Figures", "GetFigures GetMap" },
    { "strata.console.v1.Health", "GetStatus ListEvents GetHeat GetScaling" },
    { "strata.console.v1.Operations", "GetBackups GetUpgrade GetLog", "ListOperations" },
    { "strata.console.v1.Queries", "ListQueries" },
    { "strata.console.v1.Traces", "ListTraces GetTrace" },
    { "strata.console.v1.Usage", "GetUsage" },

    { "grpc.health.v1.Health", "Check Watch" },
    { "grpc.reflection.v1.ServerReflection", "ServerReflectionInfo" },
    { "grpc.reflection.v1alpha.ServerReflection", "ServerReflectionInfo" },
    { "google.datastore.v1.Datastore", NULL, "Lookup RunQuery RunAggregationQuery" },
    { "google.datastore.admin.v1.DatastoreAdmin", "GetIndex ListIndexes" },
    { "google.firestore.admin.v1.FirestoreAdmin",
      "GetDatabase ListDatabases GetIndex ListIndexes GetField ListFields" },
    { "google.longrunning.Operations", "GetOperation ListOperations WaitOperation" },
    { "google.bigtable.v2.Bigtable", "PingAndWarm",
      "ReadRows SampleRowKeys ReadChangeStream GenerateInitialChangeStreamPartitions PrepareQuery "
      "ExecuteQuery" },
    { "google.bigtable.admin.v2.BigtableTableAdmin",
      "GetTable ListTables GetAuthorizedView ListAuthorizedViews GetBackup ListBackups "
      "GetIamPolicy TestIamPermissions GenerateConsistencyToken CheckConsistency" },
    { "google.bigtable.admin.v2.BigtableInstanceAdmin",
      "GetInstance ListInstances GetCluster ListClusters GetAppProfile ListAppProfiles "
      "GetLogicalView ListLogicalViews GetMaterializedView ListMaterializedViews "
      "ListHotTablets GetIamPolicy TestIamPermissions" },
};

static bool has_word(const char *words, const char *word)
{
    while (words && *words) {
        size_t len = strcspn(words, " ");

        if (strncmp(words, word, len) == 0 && !word[len])
            return true;
        words += len + (words[len] == ' ');
    }
    return false;
}

enum ch_effect ch_method_effect(const char *path)
{
    for (size_t i = 0; *path == '/' && i < sizeof(services) / sizeof(services[0]); i++) {
        size_t len = strlen(services[i].name);

        if (strncmp(path + 1, services[i].name, len) != 0 || path[len + 1] != '/')
            continue;
        if (has_word(services[i].cluster, path + len + 2))
            return CH_READS_CLUSTER;
        return has_word(services[i].data, path + len + 2) ? CH_READS_DATA : CH_CHANGES;
    }
    return CH_CHANGES;
}
