# Old kernels and small containers.
if(TARGET strata AND TARGET queryserver)
  add_executable(old_kernel ${CMAKE_CURRENT_LIST_DIR}/old_kernel.c)
  foreach(error ENOSYS EPERM)
    strata_check(process_clu_old_kernel.${error}
      COMMAND ${CMAKE_CURRENT_LIST_DIR}/old_kernel.sh $<TARGET_FILE:strata> $<TARGET_FILE:old_kernel> ${error}
      NEEDS programs old_kernel LABEL process SLOW TIMEOUT 300)
  endforeach()
  if(NOT STRATA_SANITIZE)
    strata_check(fleet_small_container COMMAND ${CMAKE_CURRENT_LIST_DIR}/small_container.sh $<TARGET_FILE:strata>
      NEEDS programs LABEL client SLOW TIMEOUT 600)
    strata_check(fleet_read_burst COMMAND ${CMAKE_CURRENT_LIST_DIR}/read_burst.sh $<TARGET_FILE:strata>
      NEEDS programs LABEL client SLOW TIMEOUT 600)
  endif()
endif()
