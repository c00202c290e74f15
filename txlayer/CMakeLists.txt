# txlayer: serializable transactions. `memory` and `spread` are the parts without waits; `client` is what queryapi uses. The tablet's client is linked
# by the daemon, or its double by tests.
include_directories(${CMAKE_SOURCE_DIR}/tablet/include)
strata_part(memory PUBLIC_DEPS base)
strata_part(spread PUBLIC_DEPS txlayer_memory chassis proto_strata_txlayer)
strata_part(client PUBLIC_DEPS chassis DEPS txlayer_spread)
strata_part(tables PUBLIC_DEPS txlayer_memory chassis proto_bigtable_v2 proto_bigtable_admin_v2)
strata_part(recovery PUBLIC_DEPS consensus txlayer_spread)
strata_part(server PUBLIC_DEPS consensus txlayer_recovery txlayer_tables txlayer_client txlayer_spread)
strata_whole(txlayer_core txlayer_server)
if(TARGET tablet_client)
  # Whole, because the part that calls it comes later in the link.
  strata_daemon(txserver SOURCES src/server/main_txserver.c DEPS txlayer_server $<LINK_LIBRARY:WHOLE_ARCHIVE,tablet_client>)
endif()
