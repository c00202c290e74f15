# Builds one service folder (SERVICE) on the archives of a build tree (TREE) of the repository: what
# the repository's own build does with a folder of services/, without building the rest again. Copied
# by new_service.sh into a folder whose `cmake`, `proto` and `tests` are the repository's.
cmake_minimum_required(VERSION 3.25)
project(new_service LANGUAGES C CXX)
list(APPEND CMAKE_MODULE_PATH ${CMAKE_SOURCE_DIR}/cmake)
include(StrataToolchain)
include(StrataLayer)
include(StrataProto)
enable_testing()

find_program(PROTOC protoc REQUIRED)
pkg_get_variable(PROTOBUF_INCLUDE protobuf includedir)
add_executable(protoc-gen-strata IMPORTED)
set_target_properties(protoc-gen-strata PROPERTIES IMPORTED_LOCATION ${GENERATOR})
file(GLOB_RECURSE archives ${TREE}/base/*.a ${TREE}/chassis/*.a ${TREE}/proto/*.a)
add_library(base INTERFACE)
target_include_directories(base INTERFACE ${CMAKE_SOURCE_DIR}/base/include)
add_library(chassis INTERFACE)
target_include_directories(chassis INTERFACE ${CMAKE_SOURCE_DIR}/chassis/include ${TREE}/proto-gen)
target_link_libraries(chassis INTERFACE base -Wl,--start-group ${archives} -Wl,--end-group
  PkgConfig::PROTOBUF_C PkgConfig::GRPC PkgConfig::OPENSSL PkgConfig::ABSL PkgConfig::ISAL PkgConfig::JANSSON PkgConfig::YAML PkgConfig::MICROHTTPD PkgConfig::NGHTTP2
  ZLIB::ZLIB Threads::Threads boost_context m stdc++)
add_subdirectory(${SERVICE} service)
