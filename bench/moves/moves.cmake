if(TARGET chassis AND TARGET tablet_client)
  add_executable(bench_moves ${CMAKE_CURRENT_LIST_DIR}/bench_moves.c)
  target_link_libraries(bench_moves PRIVATE bench_common tablet_client)
endif()
# A small size of it: every verb of `strata table` works, and no request fails meanwhile.
if(TARGET strata AND TARGET bench_moves)
  strata_check(process_moves COMMAND ${CMAKE_CURRENT_LIST_DIR}/run ${CMAKE_BINARY_DIR} 2 1
    NEEDS programs bench_moves LABEL process LAYER tablet SLOW TIMEOUT 200)
endif()
