# A sanitizer's runtime must be the first library, and it wraps the same calls.
if(TARGET strata AND TARGET clustermaster AND NOT STRATA_SANITIZE AND NOT CMAKE_CROSSCOMPILING)
  add_library(failing_files MODULE ${CMAKE_CURRENT_LIST_DIR}/failing_files.c)
  target_link_libraries(failing_files PRIVATE ${CMAKE_DL_LIBS})
  foreach(story commands servers other_files)
    strata_check(process_cli_file_errors_${story}
      COMMAND ${CMAKE_CURRENT_LIST_DIR}/file_errors.sh $<TARGET_FILE:strata> $<TARGET_FILE:failing_files> ${story}
      NEEDS programs failing_files LABEL process TIMEOUT 600 SLOW)
  endforeach()
  strata_check(client_formats_interrupted
    COMMAND node ${CMAKE_SOURCE_DIR}/tests/clients/formats/interrupted.js ${CMAKE_BINARY_DIR} $<TARGET_FILE:failing_files>
    NEEDS failing_files LABEL client TIMEOUT 600 SLOW)
  set_tests_properties(client_formats_interrupted PROPERTIES RESOURCE_LOCK stored_clusters)
endif()
