cmake_minimum_required(VERSION 3.13)
project(coreengine_native C)

set(CMAKE_C_STANDARD 11)
set(CMAKE_C_STANDARD_REQUIRED ON)
if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release)
endif()

set(sources coreengine_native.c ring.c bell.c fabric.c)
add_library(coreengine_native SHARED ${sources})
target_compile_options(coreengine_native PRIVATE -Wall -Wextra -Werror -fvisibility=hidden)

# Only ce_* is exported.
set(exports ${CMAKE_CURRENT_SOURCE_DIR}/exports.map)
target_link_options(coreengine_native PRIVATE "-Wl,--version-script=${exports}")
set_target_properties(coreengine_native PROPERTIES LINK_DEPENDS "${exports}")

# libfabric's headers are needed here only: the library itself is loaded at run time, where it is asked for.
find_path(FABRIC_INCLUDE rdma/fi_rma.h)
if(FABRIC_INCLUDE)
  # Before glibc 2.34 dlopen stands in libdl.so.2: needed by name, also where that is empty by now. See fabric.c.
  include(CheckSymbolExists)
  check_symbol_exists(__GLIBC__ features.h HAS_GLIBC)
  set(loader ${CMAKE_DL_LIBS})
  if(HAS_GLIBC)
    set(loader -Wl,--push-state,--no-as-needed,-l:libdl.so.2,--pop-state)
  endif()
  target_compile_definitions(coreengine_native PRIVATE CE_HAS_FABRIC)
  target_include_directories(coreengine_native SYSTEM PRIVATE ${FABRIC_INCLUDE})
  target_link_libraries(coreengine_native PRIVATE ${loader})
else()
  message(STATUS "rdma/fabric.h not found (libfabric-dev): the fabric transport is not there")
endif()

# The test program, and the sanitizers for it: cmake -DCE_TEST=ON; run it with the name of a file that it may write.
option(CE_TEST "Builds the test program, with AddressSanitizer and UBSan" OFF)
if(CE_TEST)
  add_executable(test_native test_native.c test_fabric.c ${sources})
  target_compile_options(test_native PRIVATE -Wall -Wextra -Werror -g
    -fsanitize=address,undefined -fno-sanitize-recover=all)
  target_link_libraries(test_native PRIVATE -fsanitize=address,undefined)
  if(FABRIC_INCLUDE)
    target_compile_definitions(test_native PRIVATE CE_HAS_FABRIC)
    target_include_directories(test_native SYSTEM PRIVATE ${FABRIC_INCLUDE})
    target_link_libraries(test_native PRIVATE ${loader})
  endif()
endif()
