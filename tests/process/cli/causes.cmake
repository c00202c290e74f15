if(TARGET strata AND TARGET queryserver)
  foreach(story failed_starts unreadable)
    strata_check(process_cli_${story} COMMAND ${CMAKE_CURRENT_LIST_DIR}/${story}.sh $<TARGET_FILE:strata>
      NEEDS programs LABEL process SLOW WAITS TIMEOUT 400)
  endforeach()
  strata_check(fleet_disk_faults COMMAND ${CMAKE_CURRENT_LIST_DIR}/disk_faults.sh $<TARGET_FILE:strata>
    NEEDS programs LABEL process SLOW WAITS TIMEOUT 600)
endif()
