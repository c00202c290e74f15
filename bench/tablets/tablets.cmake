if(TARGET tablet_blk_double)
  add_executable(bench_tablets ${CMAKE_CURRENT_LIST_DIR}/bench_tablets.c ${CMAKE_CURRENT_LIST_DIR}/servers.c)
  target_include_directories(bench_tablets PRIVATE ${CMAKE_SOURCE_DIR}/tablet/src)
  target_link_libraries(bench_tablets PRIVATE bench_common tablet_cell tablet_blk_double)
  strata_check(sim_many_tablets COMMAND $<TARGET_FILE:bench_tablets> --check
    LABEL sim LAYER tablet SLOW TIMEOUT 300)
endif()
