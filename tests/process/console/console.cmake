if(TARGET strata)
  strata_check(process_console COMMAND ${CMAKE_CURRENT_LIST_DIR}/serves.sh $<TARGET_FILE:strata> NEEDS programs LABEL process)
endif()
