# The benchmarks (README.md). Each folder declares its own.
add_library(bench_common STATIC common/common.c)
target_include_directories(bench_common PUBLIC common ${CMAKE_SOURCE_DIR}/tests/support)
target_link_libraries(bench_common PUBLIC chassis)

file(GLOB declarations CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*/*.cmake)
foreach(declaration IN LISTS declarations)
  include(${declaration})
endforeach()
