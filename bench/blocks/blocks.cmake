# bench_blocks: the real blockmaster with millions of blocks, on simulated servers. A small size is a test.
if(TARGET blockstore_master)
  set(here ${CMAKE_CURRENT_LIST_DIR})
  add_executable(bench_blocks ${here}/bench_blocks.c ${here}/machines.c ${here}/clients.c)
  target_include_directories(bench_blocks PRIVATE ${CMAKE_SOURCE_DIR}/blockstore/src)
  target_link_libraries(bench_blocks PRIVATE bench_common blockstore_master)
  add_test(NAME sim_blockstore_scale COMMAND ${STRATA_TEST_PREFIX} $<TARGET_FILE:bench_blocks> --test)
  set_tests_properties(sim_blockstore_scale PROPERTIES LABELS sim TIMEOUT 480)
endif()
