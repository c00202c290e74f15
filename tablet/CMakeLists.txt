# tablet: see README.md. LevelDB's table builder, RE2 and Abseil are reached only through the files *_bridge.cc. The blockstore's client is
# linked by the daemons, or its double by tests.
pkg_check_modules(RE2 REQUIRED IMPORTED_TARGET re2)
pkg_check_modules(ABSL_TIME REQUIRED IMPORTED_TARGET absl_time)
find_library(LEVELDB_LIBRARY leveldb REQUIRED)

strata_part(client PUBLIC_DEPS chassis proto_bigtable_v2 proto_bigtable_admin_v2 proto_strata_tablet)
strata_part(scalar PUBLIC_DEPS base DEPS tablet_aggregate PkgConfig::ABSL_TIME PkgConfig::RE2 PkgConfig::JANSSON m)
strata_part(sql PUBLIC_DEPS tablet_scalar tablet_client)
strata_part(metadata PUBLIC_DEPS tablet_client DEPS proto_health)
strata_part(catalog PUBLIC_DEPS tablet_sql tablet_metadata)
strata_part(checker PUBLIC_DEPS tablet_metadata)
strata_part(placing PUBLIC_DEPS tablet_metadata)
strata_part(log PUBLIC_DEPS chassis)
target_include_directories(tablet_log PUBLIC ${CMAKE_SOURCE_DIR}/blockstore/include)
strata_part(sstable PUBLIC_DEPS tablet_log proto_strata_tablet DEPS ${LEVELDB_LIBRARY} PkgConfig::RE2)
strata_part(aggregate PUBLIC_DEPS tablet_metadata DEPS m)
strata_part(engine PUBLIC_DEPS tablet_sstable tablet_aggregate)
strata_part(server PUBLIC_DEPS tablet_catalog tablet_placing tablet_engine proto_longrunning)
strata_part(master PUBLIC_DEPS tablet_placing tablet_sstable tablet_catalog proto_longrunning)
strata_part(compactor PUBLIC_DEPS tablet_engine)
strata_whole(tablet_core tablet_compactor tablet_server tablet_master)

find_package(BISON 3.8 REQUIRED)
find_package(FLEX REQUIRED)
bison_target(sql src/sql/grammar.y ${CMAKE_CURRENT_BINARY_DIR}/grammar.c DEFINES_FILE ${CMAKE_CURRENT_BINARY_DIR}/grammar.h)
flex_target(sql src/sql/tokens.l ${CMAKE_CURRENT_BINARY_DIR}/tokens.c)
add_flex_bison_dependency(sql sql)
target_sources(tablet_sql PRIVATE ${BISON_sql_OUTPUTS} ${FLEX_sql_OUTPUTS})
target_include_directories(tablet_sql PRIVATE ${CMAKE_CURRENT_BINARY_DIR}) # for grammar.h
set_property(SOURCE src/sql/shape.c PROPERTY OBJECT_DEPENDS ${BISON_sql_OUTPUT_HEADER})
set_source_files_properties(${BISON_sql_OUTPUT_SOURCE} PROPERTIES COMPILE_OPTIONS -Wno-unused-but-set-variable)

if(TARGET blockstore_client)
  set(blockstore $<LINK_LIBRARY:WHOLE_ARCHIVE,blockstore_client>) # whole, because the parts that call it come later in the link
  strata_daemon(tabletserver SOURCES src/server/main_tabletserver.c DEPS tablet_server ${blockstore})
  strata_daemon(tabletmaster SOURCES src/master/main_tabletmaster.c DEPS tablet_master ${blockstore})
  strata_daemon(compactor SOURCES src/compactor/main_compactor.c DEPS tablet_compactor ${blockstore})
endif()
