# console: answers about a running cell, for the `strata` command and for the web pages. Each part but `cell` answers one kind of question.
strata_part(cell PUBLIC_DEPS chassis proto_strata_chassis proto_strata_clustermgr proto_strata_console)
strata_part(figures PUBLIC_DEPS console_cell clustermgr_figures DEPS chassis_form PkgConfig::JANSSON m)
strata_part(health PUBLIC_DEPS console_figures console_operations tablet_client proto_strata_blockstore proto_strata_queryapi proto_strata_txlayer DEPS console_data queryapi_entity txlayer_client proto_strata_consensus m)
strata_part(usage PUBLIC_DEPS console_cell proto_strata_queryapi DEPS m)
strata_part(data PUBLIC_DEPS console_cell proto_bigtable_v2 DEPS tablet_client txlayer_client proto_strata_tablet m)
strata_part(operations PUBLIC_DEPS console_cell backup_schedule queryapi_run)
strata_part(traces PUBLIC_DEPS console_cell)
strata_part(queries PUBLIC_DEPS console_data console_health queryapi_index)
strata_whole(console_answers console_cell console_figures console_health console_traces console_usage console_data console_operations console_queries)

strata_part(server PUBLIC_DEPS console_answers DEPS proto_datastore_v1 proto_strata_blockstore proto_strata_queryapi PkgConfig::CRYPTO)
strata_daemon(consoleserver SOURCES src/server/main_consoleserver.c DEPS console_server)

# web/build makes the pages once for all presets. Programs that are built without them serve a page that says so.
file(GLOB pages CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/build/pages/*)
if(pages)
  set_property(SOURCE src/server/files.c PROPERTY COMPILE_DEFINITIONS BUILT)
endif()
