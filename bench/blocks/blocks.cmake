# bench_blocks: the real blockmaster with millions of blocks, on simulated servers. A small size is a test.
if(TARGET blockstore_master)
  set(here ${CMAKE_CURRENT_LIST_DIR})
  add_executable(bench_blocks ${here}/bench_blocks.c ${here}/machines.c ${here}/clients.c)
  target_include_directories(bench_blocks PRIVATE ${CMAKE_SOURCE_DIR}/blockstore/src)
  target_link_libraries(bench_blocks PRIVATE bench_common blockstore_master)
  strata_check(sim_blockstore_scale COMMAND $<TARGET_FILE:bench_blocks> --test
    LABEL sim LAYER blockstore SLOW TIMEOUT 480)
endif()
