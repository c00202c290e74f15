# bench_blockstore: durable appends, three replicas, beside bare programs on the same disk in the same run.
if(TARGET blockstore_client AND TARGET blockserver)
  set(here ${CMAKE_CURRENT_LIST_DIR})
  add_executable(bench_blockstore ${here}/bench_blockstore.c ${here}/bench_cell.c ${here}/bench_bare.c
    ${here}/bench_matrix.c)
  target_link_libraries(bench_blockstore PRIVATE bench_common blockstore_client)
  add_dependencies(bench_blockstore blockmaster blockserver)
endif()
