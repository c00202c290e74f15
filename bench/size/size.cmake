if(TARGET chassis AND TARGET tablet_client)
  add_executable(bench_size ${CMAKE_CURRENT_LIST_DIR}/bench_size.c ${CMAKE_CURRENT_LIST_DIR}/rows.c)
  target_link_libraries(bench_size PRIVATE bench_common tablet_client)
endif()
# A small size of it: no call fails, every byte comes back, and memory stays within what the jobs ask for (not with a sanitizer's own).
if(TARGET strata AND TARGET bench_size AND NOT STRATA_SANITIZE)
  strata_check(process_size COMMAND ${CMAKE_CURRENT_LIST_DIR}/run ${CMAKE_BINARY_DIR} 200 2
    LABEL process LAYER tablet SLOW BENCH TIMEOUT 300)
endif()
