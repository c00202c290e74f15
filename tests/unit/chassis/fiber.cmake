if(TARGET chassis)
  strata_test(test_fiber SOURCES ${CMAKE_CURRENT_LIST_DIR}/fiber/test_fiber.c ${CMAKE_CURRENT_LIST_DIR}/fiber/test_sync.c
              DEPS chassis PRIVATE_OF chassis)
  strata_test(test_env SOURCES ${CMAKE_CURRENT_LIST_DIR}/fiber/test_env.c DEPS chassis Threads::Threads PRIVATE_OF chassis)
  strata_test(test_guard SOURCES ${CMAKE_CURRENT_LIST_DIR}/fiber/test_guard.c DEPS chassis PRIVATE_OF chassis)
  strata_test(test_shared_clock SOURCES ${CMAKE_CURRENT_LIST_DIR}/fiber/test_shared_clock.c DEPS chassis PRIVATE_OF chassis)
endif()
