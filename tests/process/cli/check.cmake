if(TARGET strata AND TARGET clustermaster)
  add_executable(lose_row ${CMAKE_CURRENT_LIST_DIR}/lose_row.c)
  target_link_libraries(lose_row PRIVATE chassis txlayer_client tablet_client)
  strata_check(process_cli_check COMMAND ${CMAKE_CURRENT_LIST_DIR}/check.sh $<TARGET_FILE:strata> $<TARGET_FILE:lose_row>
    NEEDS programs lose_row LABEL process TIMEOUT 300)
endif()
