# clustermgr: clustermaster, clusteragent. Tools link clustermgr_job for job files, and clustermgr_roster for credentials.
strata_part(job PUBLIC_DEPS chassis proto_strata_clustermgr DEPS PkgConfig::YAML)
strata_part(roster PUBLIC_DEPS chassis proto_strata_clustermgr)
strata_part(versions PUBLIC_DEPS chassis proto_strata_clustermgr DEPS PkgConfig::CRYPTO)
strata_part(master INCLUDE src PUBLIC_DEPS consensus clustermgr_roster clustermgr_job)
strata_part(agent INCLUDE src PUBLIC_DEPS chassis clustermgr_roster clustermgr_versions proto_health)
strata_whole(clustermgr_core clustermgr_master clustermgr_agent)
strata_daemon(clustermaster SOURCES src/master/main_clustermaster.c DEPS clustermgr_master)
strata_daemon(clusteragent SOURCES src/agent/main_clusteragent.c DEPS clustermgr_agent)
