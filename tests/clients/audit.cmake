if(TARGET strata)
  strata_check(client_audit COMMAND node ${CMAKE_CURRENT_LIST_DIR}/audit.js $<TARGET_FILE:strata> $<TARGET_FILE:lose_row>
    NEEDS programs lose_row LABEL client SLOW WAITS TIMEOUT 400)
endif()
