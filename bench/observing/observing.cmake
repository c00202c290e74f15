if(TARGET chassis AND TARGET proto_datastore_v1)
  add_executable(bench_paths ${CMAKE_CURRENT_LIST_DIR}/bench_paths.c)
  target_link_libraries(bench_paths PRIVATE bench_common proto_datastore_v1 proto_health)
endif()
