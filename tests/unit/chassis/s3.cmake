# The S3 client's choice of addresses and settings. tests/clients/s3_access.js tests its requests.
if(TARGET chassis_s3 AND TARGET chassis_sim)
  strata_test(test_s3_access SOURCES ${CMAKE_CURRENT_LIST_DIR}/s3/test_access.c DEPS chassis_s3 chassis_sim PRIVATE_OF chassis)
  strata_test(test_s3_xml SOURCES ${CMAKE_CURRENT_LIST_DIR}/s3/test_xml.c DEPS chassis_s3 chassis_sim PRIVATE_OF chassis)
endif()
