# Queries over the whole stack. The test is a small one: it judges that all are answered, not how fast.
if(TARGET chassis AND TARGET proto_datastore_v1)
  add_executable(bench_queries ${CMAKE_CURRENT_LIST_DIR}/bench_queries.c)
  target_link_libraries(bench_queries PRIVATE bench_common proto_datastore_v1)
  if(TARGET strata)
    strata_check(process_queries COMMAND ${CMAKE_CURRENT_LIST_DIR}/run ${CMAKE_BINARY_DIR} 2000
      NEEDS programs bench_queries LABEL process LAYER queryapi SLOW BENCH TIMEOUT 300)
  endif()
endif()
