# A generated service is built on this build's archives and run.
if(TARGET chassis AND EXISTS ${CMAKE_SOURCE_DIR}/cli/src/new_service.c)
  add_executable(new_service_tool ${CMAKE_CURRENT_LIST_DIR}/new_service/tool.c ${CMAKE_SOURCE_DIR}/cli/src/new_service.c)
  target_include_directories(new_service_tool PRIVATE ${CMAKE_SOURCE_DIR}/cli/src)
  strata_check(new_service COMMAND ${CMAKE_CURRENT_LIST_DIR}/new_service.sh $<TARGET_FILE:new_service_tool>
           $<TARGET_FILE:protoc-gen-strata> ${CMAKE_SOURCE_DIR} ${CMAKE_BINARY_DIR} "${STRATA_SANITIZE}"
    NEEDS new_service_tool chassis_service LABEL process TIMEOUT 300)
endif()
