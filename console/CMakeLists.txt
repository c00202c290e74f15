# console: answers about a running cell, for the `strata` command and for the web pages. Each part but `cell` answers one kind of question.
strata_part(cell PUBLIC_DEPS chassis proto_strata_chassis proto_strata_clustermgr proto_strata_console)
strata_part(figures PUBLIC_DEPS console_cell clustermgr_figures DEPS chassis_form PkgConfig::JANSSON m)
strata_part(health PUBLIC_DEPS console_figures console_operations tablet_client proto_strata_blockstore proto_strata_queryapi proto_strata_txlayer DEPS console_data queryapi_entity txlayer_client proto_strata_consensus m)
strata_part(usage PUBLIC_DEPS console_cell proto_strata_queryapi DEPS m)
set(prices ${CMAKE_CURRENT_SOURCE_DIR}/prices.json)
set_source_files_properties(src/usage/usage.c PROPERTIES OBJECT_DEPENDS ${prices} COMPILE_DEFINITIONS PRICES="${prices}")
strata_part(data PUBLIC_DEPS console_cell proto_bigtable_v2 DEPS tablet_client txlayer_client proto_strata_tablet m)
strata_part(operations PUBLIC_DEPS console_cell backup_schedule queryapi_run)
strata_part(traces PUBLIC_DEPS console_cell)
strata_part(queries PUBLIC_DEPS console_data console_health queryapi_index)
strata_whole(console_answers console_cell console_figures console_health console_traces console_usage console_data console_operations console_queries)

strata_part(server PUBLIC_DEPS console_answers DEPS proto_datastore_v1 proto_strata_blockstore proto_strata_queryapi PkgConfig::CRYPTO)
strata_daemon(consoleserver SOURCES src/server/main_consoleserver.c DEPS console_server)

# web/build makes the pages once for all presets. Programs that are built without them serve a page that says so.
set(web ${CMAKE_CURRENT_SOURCE_DIR}/web)
file(GLOB pages CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/build/pages/*)
set_property(SOURCE src/server/files.c PROPERTY OBJECT_DEPENDS ${pages} ${web}/index.html ${web}/unbuilt.html ${web}/icon.svg)
set_property(SOURCE src/server/files.c PROPERTY COMPILE_DEFINITIONS WEB="${web}")
if(pages)
  set_property(SOURCE src/server/files.c APPEND PROPERTY COMPILE_DEFINITIONS BUILT="${CMAKE_SOURCE_DIR}/build/pages")
endif()

# Link-time optimization would separate the assembler's labels for embedded files from the code that uses them.
set_property(SOURCE src/server/files.c src/usage/usage.c PROPERTY COMPILE_OPTIONS -fno-lto)

# ccache does not see the files that the assembler embeds, and would reuse an object with old ones. So their hashes go into a harmless option.
foreach(source src/server/files.c src/usage/usage.c)
  get_property(embedded SOURCE ${source} PROPERTY OBJECT_DEPENDS)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${embedded})
  set(hashes "")
  foreach(path IN LISTS embedded)
    file(MD5 ${path} hash)
    string(APPEND hashes ${hash})
  endforeach()
  set_property(SOURCE ${source} APPEND PROPERTY COMPILE_OPTIONS -frandom-seed=${hashes})
endforeach()
