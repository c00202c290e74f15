# Compiler settings and the libraries every layer stands on. Assertions stay on in every build type.
set(oldest_GNU 16)
set(oldest_Clang 22) # The fuzzers and the cross build for arm64 use clang.
foreach(language C CXX)
  if(CMAKE_${language}_COMPILER_VERSION VERSION_LESS "${oldest_${CMAKE_${language}_COMPILER_ID}}")
    message(FATAL_ERROR "${CMAKE_${language}_COMPILER} has version ${CMAKE_${language}_COMPILER_VERSION}, and Strata needs "
                        "${oldest_${CMAKE_${language}_COMPILER_ID}} or later. Delete ${CMAKE_BINARY_DIR} when you have a newer compiler.")
  endif()
  set(CMAKE_${language}_STANDARD 23)
  set(CMAKE_${language}_STANDARD_REQUIRED ON)
endforeach()
set(CMAKE_C_EXTENSIONS ON)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF) # No file uses C++ modules, and ccache cannot cache the scan.
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
foreach(language C CXX)
  set(CMAKE_${language}_FLAGS_RELEASE "-O2 -g")
  set(CMAKE_${language}_FLAGS_RELWITHDEBINFO "-O1 -g1") # Backtraces need only lines. Variables and types are slow to compile and to link.
  set(CMAKE_${language}_FLAGS_DEBUG "-Og -g")
  # CMake's rule starts three programs, and plain ar loads each linker plugin of the host, such as all of LLVM.
  if(CMAKE_${language}_COMPILER_AR)
    set(CMAKE_${language}_CREATE_STATIC_LIBRARY "rm -f <TARGET> && \"${CMAKE_${language}_COMPILER_AR}\" qcs <TARGET> <OBJECTS>")
  endif()
endforeach()
# The first option is for code that takes longer to optimize than to run. The second is for the little code in which all tests spend their time.
set(STRATA_UNOPTIMIZED $<$<CONFIG:RelWithDebInfo>:-O0>)
set(STRATA_OPTIMIZED $<$<CONFIG:RelWithDebInfo>:-O2>)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)

add_compile_definitions(_GNU_SOURCE)
option(STRATA_WERROR "Treat the compiler's warnings as errors" OFF)
add_compile_options(-Wall -Wextra $<$<BOOL:${STRATA_WERROR}>:-Werror> -Wno-unused-parameter -Wno-missing-field-initializers
                    -fno-omit-frame-pointer -fno-strict-aliasing)
# A large frame could otherwise skip the guard below a fiber's stack, and overwrite the next stack unnoticed.
add_compile_options(-fstack-clash-protection)
# The same results on amd64 and arm64. By default, arm64 has an unsigned char, and rounds a * b + c once.
add_compile_options(-fsigned-char -ffp-contract=off)
add_compile_options($<$<COMPILE_LANGUAGE:C>:-Wstrict-prototypes> $<$<COMPILE_LANGUAGE:C>:-Wmissing-prototypes>
                    $<$<COMPILE_LANGUAGE:C>:-Wvla>)
# gcc guesses at what snprintf's arguments may be; every truncation here is meant or bounded.
add_compile_options($<$<C_COMPILER_ID:GNU>:-Wno-format-truncation> $<$<C_COMPILER_ID:GNU>:-Wno-restrict>)
add_compile_options($<$<COMPILE_LANGUAGE:C>:-Wno-unterminated-string-initialization>) # The magic numbers of formats have no NUL.
add_compile_options($<$<COMPILE_LANGUAGE:CXX>:-Wno-cpp>) # Debian 12's Abseil includes <ciso646>, which warns since C++20.
# The code expects an initializer to clear all of a union. By default, gcc clears only the member that is initialized.
add_compile_options($<$<C_COMPILER_ID:GNU>:-fzero-init-padding-bits=all>)
if(CMAKE_C_COMPILER_ID MATCHES Clang)
  add_compile_options($<$<COMPILE_LANGUAGE:C>:-Wthread-safety>)
  # It warns of deprecated fields in generated initializers, and of long texts in tables.
  add_compile_options(-Wno-deprecated-declarations -Wno-string-concatenation)
else()
  add_compile_options($<$<COMPILE_LANGUAGE:C>:-Wno-attributes>)
endif()
if(STRATA_SANITIZE STREQUAL "address")
  add_compile_options(-fsanitize=address,undefined,float-cast-overflow,pointer-compare,pointer-subtract -fno-sanitize-recover=all)
  # Only clang reports NULL + 0, which empty byte strings compute.
  add_compile_options($<$<C_COMPILER_ID:Clang>:-fno-sanitize=pointer-overflow>)
  add_link_options(-fsanitize=address,undefined)
elseif(STRATA_SANITIZE STREQUAL "thread")
  add_compile_options(-fsanitize=thread $<$<C_COMPILER_ID:GNU>:-Wno-tsan>)
  add_link_options(-fsanitize=thread)
endif()
option(STRATA_FUZZ "Link the fuzzers with libFuzzer, which needs clang" OFF)
if(STRATA_FUZZ)
  add_compile_options(-fsanitize=fuzzer-no-link)
endif()

# Objects keep their machine code too, and only strata_daemon links the other form: the linker's --wrap, which tests use, misses
# calls within an optimized whole. Inlining may keep a thread-local's address across a wait, but no fiber ever changes its thread.
option(STRATA_LTO "Link the programs with link-time optimization" OFF)
if(STRATA_LTO)
  if(NOT CMAKE_C_COMPILER_ID STREQUAL "GNU")
    message(FATAL_ERROR "STRATA_LTO needs gcc.")
  endif()
  add_compile_options(-flto -ffat-lto-objects)
  add_link_options($<IF:$<BOOL:$<TARGET_PROPERTY:STRATA_PROGRAM>>,-flto=auto,-fno-lto>)
endif()

find_program(CCACHE ccache)
if(CCACHE)
  # No object names its build directory, so all clones share the cache. A debugger finds the sources
  # from the top of the checkout. With ccache 4.7, an object names those of the clone that compiled it.
  file(RELATIVE_PATH build_from_top ${CMAKE_SOURCE_DIR} ${CMAKE_BINARY_DIR})
  string(APPEND CMAKE_C_FLAGS " \"-fdebug-prefix-map=${CMAKE_BINARY_DIR}=${build_from_top}\"")
  string(APPEND CMAKE_CXX_FLAGS " \"-fdebug-prefix-map=${CMAKE_BINARY_DIR}=${build_from_top}\"")
  # In depend mode, a miss does not run the preprocessor twice.
  set(CMAKE_C_COMPILER_LAUNCHER env CCACHE_DEPEND=1 CCACHE_BASEDIR=${CMAKE_SOURCE_DIR} ${CCACHE})
  set(CMAKE_CXX_COMPILER_LAUNCHER ${CMAKE_C_COMPILER_LAUNCHER})
endif()

find_package(PkgConfig REQUIRED)
find_package(Threads REQUIRED)
find_package(ZLIB REQUIRED)
pkg_check_modules(PROTOBUF_C REQUIRED IMPORTED_TARGET libprotobuf-c)
# pkg-config takes seconds to walk all of Abseil's modules, which only a static gRPC needs.
set(ENV{PKG_CONFIG_MAXIMUM_TRAVERSE_DEPTH} 3)
pkg_get_variable(grpc_libraries grpc libdir)
if(NOT EXISTS ${grpc_libraries}/libgrpc.so AND NOT EXISTS ${grpc_libraries}/${CMAKE_LIBRARY_ARCHITECTURE}/libgrpc.so)
  unset(ENV{PKG_CONFIG_MAXIMUM_TRAVERSE_DEPTH})
endif()
pkg_check_modules(GRPC REQUIRED IMPORTED_TARGET grpc)
unset(ENV{PKG_CONFIG_MAXIMUM_TRAVERSE_DEPTH})
pkg_check_modules(OPENSSL REQUIRED IMPORTED_TARGET openssl)
pkg_check_modules(ABSL REQUIRED IMPORTED_TARGET absl_synchronization)
# CMake would read each of these thirty libraries once for each program, unless they are given by name.
foreach(module GRPC ABSL)
  set_target_properties(PkgConfig::${module} PROPERTIES INTERFACE_LINK_LIBRARIES "${${module}_LIBRARIES}"
                        INTERFACE_LINK_DIRECTORIES "${${module}_LIBRARY_DIRS}")
endforeach()
pkg_check_modules(ISAL REQUIRED IMPORTED_TARGET libisal)
pkg_check_modules(CRITERION IMPORTED_TARGET criterion) # only tests need it
pkg_check_modules(CRYPTO REQUIRED IMPORTED_TARGET libcrypto)
# At each start, the dynamic linker looks up 16,000 symbols in up to 95 libraries, in their order on the linker's command line.
# These four define three quarters of them. With them in front, it searches half as many libraries.
list(GET GRPC_LINK_LIBRARIES 0 libgrpc)
list(GET CRYPTO_LINK_LIBRARIES 0 libcrypto)
set(STRATA_FIRST_LIBRARIES ${libgrpc},${libcrypto},-lstdc++,-lc)
add_link_options(LINKER:--as-needed) # Debian's gcc does this by itself, but others load every library that the command line names.
pkg_check_modules(JANSSON REQUIRED IMPORTED_TARGET jansson)
pkg_check_modules(YAML REQUIRED IMPORTED_TARGET yaml-0.1)
pkg_check_modules(EXPAT REQUIRED IMPORTED_TARGET expat)
pkg_check_modules(MICROHTTPD REQUIRED IMPORTED_TARGET libmicrohttpd)
pkg_check_modules(NGHTTP2 REQUIRED IMPORTED_TARGET libnghttp2)
