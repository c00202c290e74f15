# failover: how long writes stop when a leading master goes; bench/failover/run starts the masters and breaks them.
if(TARGET blockstore_client AND TARGET proto_strata_consensus AND TARGET proto_strata_chassis)
  add_executable(failover ${CMAKE_CURRENT_LIST_DIR}/failover.c ${CMAKE_CURRENT_LIST_DIR}/members.c)
  target_link_libraries(failover PRIVATE bench_common blockstore_client proto_strata_consensus proto_strata_chassis)
endif()
