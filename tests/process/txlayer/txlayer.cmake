# The transaction layer on Google's Bigtable emulator.
if(TARGET txlayer_doubles)
  add_executable(test_bigtable_emulator ${CMAKE_CURRENT_LIST_DIR}/test_bigtable_emulator.c)
  target_include_directories(test_bigtable_emulator PRIVATE ${CMAKE_SOURCE_DIR}/txlayer/src ${CMAKE_SOURCE_DIR}/tablet/include)
  target_link_libraries(test_bigtable_emulator PRIVATE txlayer_core txlayer_client tablet_client names_double)
  strata_check(process_bigtable_emulator COMMAND $<TARGET_FILE:test_bigtable_emulator>
    LABEL process SLOW)
endif()
