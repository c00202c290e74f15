# The transaction layer on Google's Bigtable emulator.
if(TARGET txlayer_doubles)
  add_executable(test_bigtable_emulator ${CMAKE_CURRENT_LIST_DIR}/test_bigtable_emulator.c)
  target_include_directories(test_bigtable_emulator PRIVATE ${CMAKE_SOURCE_DIR}/txlayer/src ${CMAKE_SOURCE_DIR}/tablet/include)
  target_link_libraries(test_bigtable_emulator PRIVATE txlayer_core txlayer_client tablet_client names_double)
  add_test(NAME process_bigtable_emulator COMMAND ${STRATA_TEST_PREFIX} $<TARGET_FILE:test_bigtable_emulator>)
  set_tests_properties(process_bigtable_emulator PROPERTIES LABELS process TIMEOUT 120 SKIP_RETURN_CODE 77 RUN_SERIAL TRUE)
endif()
