if(TARGET clustermgr_core AND TARGET strata)
  add_executable(clu_echo ${CMAKE_CURRENT_LIST_DIR}/echo_service.c)
  target_link_libraries(clu_echo PRIVATE chassis)
  strata_test(process_clu_cell SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_cell.c NEEDS clu_echo strata clustermaster clusteragent
    LABEL process TIMEOUT 300 SLOW_CASES down_and_up_again the_master_s_state_outlives_it what_a_killed_up_leaves_is_found taken_ports)
  target_compile_definitions(process_clu_cell PRIVATE BIN_DIR="${CMAKE_RUNTIME_OUTPUT_DIRECTORY}"
    JOBS_DIR="${CMAKE_CURRENT_LIST_DIR}/jobs")
  add_executable(clu_hog ${CMAKE_CURRENT_LIST_DIR}/hog_service.c)
  target_link_libraries(clu_hog PRIVATE chassis)
  strata_check(process_clu_host COMMAND ${CMAKE_CURRENT_LIST_DIR}/host.sh $<TARGET_FILE:strata>
    LABEL process SLOW TIMEOUT 300)
  strata_check(process_clu_ports COMMAND ${CMAKE_CURRENT_LIST_DIR}/ports.sh $<TARGET_FILE:strata> LABEL process SLOW)
endif()
# The leader of the clustermasters, then of the blockmasters, killed, paused, cut off, once each: what must hold is checked; how
# long it takes is printed (bench/failover/run says it with more rounds, on a quiet machine).
if(TARGET clustermaster AND TARGET blockmaster AND "bench" IN_LIST STRATA_LAYERS)
  set(failover ${CMAKE_SOURCE_DIR}/bench/failover/run ${CMAKE_BINARY_DIR} 1 LABEL process LAYER consensus TIMEOUT 300)
  foreach(masters names etcd blocks)
    strata_check(process_failover.${masters} COMMAND env FAILOVER_MS_MAX=15000 ONLY=${masters} ${failover} SLOW)
  endforeach()
endif()
# The story of a large cell, with few machines. They report as seldom as 2,000 would.
if(TARGET clustermaster AND "bench" IN_LIST STRATA_LAYERS)
  strata_check(process_clu_machines COMMAND $<TARGET_FILE:bench_machines> 160
    --reports-per-second 160 --machine-dead-after 1500ms --moves-per-second 1000 --snapshot-bytes 64KiB
    LABEL process SLOW WAITS TIMEOUT 300)
endif()
