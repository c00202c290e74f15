# queryapi: queryserver. Its interface is google.datastore.v1 and strata.queryapi.v1. include/ has the libraries that the command,
# backups and the console share with it. Tests may link a double in front of the txlayer's client.
include_directories(${CMAKE_SOURCE_DIR}/txlayer/include)
strata_part(entity OPEN_TO_TESTS PUBLIC_DEPS chassis proto_datastore_v1 DEPS m)
strata_part(transfer PUBLIC_DEPS queryapi_run chassis_objects)
strata_part(index PUBLIC_DEPS queryapi_entity proto_strata_queryapi DEPS PkgConfig::YAML m)
set_source_files_properties(src/index/vector_code.c PROPERTIES COMPILE_OPTIONS "-O3;-fno-math-errno")
target_include_directories(queryapi_index PUBLIC ${CMAKE_SOURCE_DIR}/txlayer/include)
strata_part(query PUBLIC_DEPS queryapi_index)
strata_part(state PUBLIC_DEPS queryapi_entity proto_strata_queryapi
  DEPS proto_firestore_admin_v1 $<TARGET_NAME_IF_EXISTS:txlayer_client>)
target_include_directories(queryapi_state PUBLIC ${CMAKE_SOURCE_DIR}/txlayer/include)
strata_part(run PUBLIC_DEPS queryapi_state DEPS proto_datastore_admin_v1 proto_longrunning)
strata_part(request PUBLIC_DEPS queryapi_index queryapi_run)
strata_part(checker PUBLIC_DEPS queryapi_request)
strata_part(ledger PUBLIC_DEPS queryapi_request DEPS proto_strata_clustermgr m)
strata_part(build PUBLIC_DEPS queryapi_checker queryapi_ledger)
strata_part(upkeep PUBLIC_DEPS queryapi_build)
strata_part(fill PUBLIC_DEPS queryapi_checker queryapi_transfer queryapi_upkeep)
strata_part(find PUBLIC_DEPS queryapi_query queryapi_build DEPS queryapi_transfer)
strata_part(server PUBLIC_DEPS queryapi_find queryapi_ledger queryapi_transfer queryapi_fill
  DEPS proto_rpc proto_datastore_admin_v1 proto_firestore_admin_v1 proto_longrunning PkgConfig::JANSSON)
add_library(queryapi_core ALIAS queryapi_server) # which needs all others
if(TARGET txlayer_client)
  strata_daemon(queryserver SOURCES src/server/main_queryserver.c DEPS queryapi_server txlayer_client)
endif()
