if(TARGET chassis AND TARGET tablet_client)
  add_executable(bench_powercut ${CMAKE_CURRENT_LIST_DIR}/powercut.c)
  target_link_libraries(bench_powercut PRIVATE bench_common tablet_client)
endif()
