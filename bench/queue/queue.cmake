# A queue over the whole stack. The test is a small one: it judges that each task is taken once, not how fast.
if(TARGET chassis AND TARGET proto_datastore_v1)
  add_executable(bench_queue ${CMAKE_CURRENT_LIST_DIR}/bench_queue.c)
  target_link_libraries(bench_queue PRIVATE bench_common proto_datastore_v1)
  if(TARGET strata)
    strata_check(process_queue COMMAND ${CMAKE_CURRENT_LIST_DIR}/run ${CMAKE_BINARY_DIR} 1000 0 10000
      NEEDS programs bench_queue LABEL process LAYER txlayer SLOW TIMEOUT 300)
  endif()
endif()
