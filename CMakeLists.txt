cmake_minimum_required(VERSION 4.4)
project(quorate C CXX)

foreach(compiler "GNU;16" "Clang;22")
    list(POP_FRONT compiler id oldest)
    if(CMAKE_C_COMPILER_ID STREQUAL id AND CMAKE_C_COMPILER_VERSION VERSION_LESS oldest)
        message(FATAL_ERROR "Quorate needs GCC 16 or Clang 22. tools/toolchain.sh installs GCC 16.")
    endif()
endforeach()

set(CMAKE_C_STANDARD 23)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS ON)
set(CMAKE_CXX_STANDARD 23) # where RocksDB's C interface ends
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
if(NOT CMAKE_BUILD_TYPE)
    set(CMAKE_BUILD_TYPE RelWithDebInfo)
endif()
# Assertions stay on: they are ours, not NDEBUG's. -g1 gives backtraces with lines, and compiles a sixth faster than -g.
set(CMAKE_C_FLAGS_RELWITHDEBINFO "-O2 -g1")
set(CMAKE_CXX_FLAGS_RELWITHDEBINFO "-O2 -g1")

option(QUORATE_MUTANTS "compile the mutants in, to prove the checkers" OFF)
option(QUORATE_FAULTS "compile fault injection in (failing allocations)" OFF)
option(QUORATE_FUZZ "build the libFuzzer harnesses (clang only)" OFF)
set(QUORATE_SANITIZE "" CACHE STRING "address,undefined or thread")
set(QUORATE_PROFILE "" CACHE STRING "generate or use: the two builds of tools/release.sh")

# With ccache, all checkouts on a machine share their objects, so an object must not name its checkout.
find_program(CCACHE ccache)
if(CCACHE AND NOT QUORATE_PROFILE)
    set(CMAKE_C_COMPILER_LAUNCHER env CCACHE_BASEDIR=${CMAKE_SOURCE_DIR} ${CCACHE})
    set(CMAKE_CXX_COMPILER_LAUNCHER ${CMAKE_C_COMPILER_LAUNCHER})
    add_compile_options(-fdebug-prefix-map=${CMAKE_BINARY_DIR}=build)
endif()

add_compile_options(-Wall -Wextra -Wconversion -Wshadow -Werror -Wvla -fno-strict-aliasing
                    -ffp-contract=off -fno-omit-frame-pointer
                    $<$<COMPILE_LANGUAGE:C>:-Wstrict-prototypes> $<$<COMPILE_LANGUAGE:C>:-Wmissing-prototypes>
                    $<$<COMPILE_LANGUAGE:CXX>:-fno-rtti>) # as Debian's RocksDB
if(CMAKE_C_COMPILER_ID STREQUAL "Clang") # enumerators serve as named integers, also in sums
    add_compile_options(-Wno-enum-enum-conversion -Wno-enum-float-conversion)
endif()
add_compile_definitions(_GNU_SOURCE)
if(NOT CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
    add_compile_options(-fsigned-char) # as on x86-64: replicas must compare bytes alike
endif()
if(QUORATE_MUTANTS)
    add_compile_definitions(QUORATE_MUTANTS)
endif()
if(QUORATE_SANITIZE)
    add_compile_options(-fsanitize=${QUORATE_SANITIZE} -fno-sanitize-recover=all)
    add_link_options(-fsanitize=${QUORATE_SANITIZE})
endif()
if(QUORATE_SANITIZE STREQUAL "thread")
    # The sanitizer does not see the fortified longjmp of the system's Lua, and its shadow stack would overflow.
    add_link_options(LINKER:--defsym=__longjmp_chk=longjmp,--export-dynamic-symbol=__longjmp_chk)
endif()
if(QUORATE_PROFILE STREQUAL "generate")
    add_compile_options(-fprofile-generate -g0 -Wno-error)
    add_link_options(-fprofile-generate)
elseif(QUORATE_PROFILE STREQUAL "use")
    # Code that the training did not run is optimised as usual. Warnings depend on the profile, so they are no errors here.
    add_compile_options(-fprofile-use -fprofile-partial-training -fprofile-correction -Wno-missing-profile -Wno-error)
    # A request passes through many small functions of other files. The profile tells the linker which to inline.
    set(CMAKE_INTERPROCEDURAL_OPTIMIZATION ON)
endif()
if(QUORATE_FUZZ)
    set(CMAKE_C_FLAGS_RELWITHDEBINFO "-O1 -gline-tables-only") # half of the suite's time is compiling
    set(CMAKE_CXX_FLAGS_RELWITHDEBINFO "-O1 -gline-tables-only")
    add_compile_options(-fsanitize=fuzzer-no-link,address,undefined -fno-sanitize-recover=all)
    add_link_options(-fsanitize=address,undefined)
endif()

find_package(PkgConfig REQUIRED)
pkg_check_modules(UV REQUIRED IMPORTED_TARGET libuv)
pkg_check_modules(URING REQUIRED IMPORTED_TARGET liburing)
pkg_check_modules(YAML REQUIRED IMPORTED_TARGET yaml-0.1)
pkg_check_modules(SODIUM REQUIRED IMPORTED_TARGET libsodium)
pkg_check_modules(XCRYPT REQUIRED IMPORTED_TARGET libxcrypt)
pkg_check_modules(SSL REQUIRED IMPORTED_TARGET libssl>=3 libcrypto>=3)
pkg_check_modules(CMOCKA REQUIRED IMPORTED_TARGET cmocka)
pkg_check_modules(CRYPTO REQUIRED IMPORTED_TARGET libcrypto)
pkg_check_modules(NGHTTP2 REQUIRED IMPORTED_TARGET libnghttp2)
pkg_check_modules(PROTOBUF_C REQUIRED IMPORTED_TARGET libprotobuf-c)
pkg_check_modules(SQLITE REQUIRED IMPORTED_TARGET sqlite3>=3.38) # sqlite3_vtab_in
pkg_check_modules(LIBPQ REQUIRED IMPORTED_TARGET libpq)
pkg_check_modules(CURL REQUIRED libcurl>=7.85)

# Debian 13 has llhttp as a library. Debian 12 has it as C source, to which our warnings do not apply.
pkg_check_modules(LLHTTP IMPORTED_TARGET libllhttp)
if(LLHTTP_FOUND)
    add_library(llhttp ALIAS PkgConfig::LLHTTP)
else()
    add_library(llhttp STATIC /usr/share/llhttp/api.c /usr/share/llhttp/http.c /usr/share/llhttp/llhttp.c)
    target_include_directories(llhttp SYSTEM PUBLIC /usr/share/include/llhttp)
    target_compile_options(llhttp PRIVATE -w)
endif()

include(tools/lua.cmake)

# The messages of the etcd API, as <etcd/NAME.pb-c.h>. Our warnings do not apply to generated code.
find_program(PROTOC_C protoc-c REQUIRED)
set(generated ${CMAKE_BINARY_DIR}/generated)
file(GLOB protos CONFIGURE_DEPENDS src/wire/etcd/*.proto)
foreach(proto IN LISTS protos)
    get_filename_component(name ${proto} NAME_WE)
    list(APPEND proto_outputs ${generated}/etcd/${name}.pb-c.c ${generated}/etcd/${name}.pb-c.h)
endforeach()
file(MAKE_DIRECTORY ${generated})
add_custom_command(OUTPUT ${proto_outputs} DEPENDS ${protos}
                   COMMAND ${PROTOC_C} -I${CMAKE_SOURCE_DIR}/src/wire --c_out=${generated} ${protos})
add_library(etcd_messages STATIC ${proto_outputs})
target_include_directories(etcd_messages SYSTEM PUBLIC ${generated})
target_compile_options(etcd_messages PRIVATE -w)
target_link_libraries(etcd_messages PUBLIC PkgConfig::PROTOBUF_C)

set(env_uses PkgConfig::UV PkgConfig::URING)
set(base_uses isal m)
set(crypt_uses PkgConfig::CRYPTO)
set(tls_uses PkgConfig::SSL)
set(wire_http_uses llhttp)
set(wire_grpc_uses PkgConfig::NGHTTP2 PkgConfig::PROTOBUF_C)
set(wire_etcd_uses etcd_messages)
set(wire_kafka_uses z snappy lz4 zstd)
set(wire_s3_uses PkgConfig::CRYPTO PkgConfig::SODIUM expat)
set(store_uses rocksdb)
set(merkle_uses PkgConfig::SODIUM)
set(ledger_uses PkgConfig::SODIUM)
set(script_uses lua)
set(jwt_uses PkgConfig::CRYPTO PkgConfig::SODIUM)
set(audit_uses PkgConfig::SODIUM)
set(auth_uses PkgConfig::SODIUM PkgConfig::XCRYPT)
set(privacy_uses PkgConfig::CRYPTO PkgConfig::SODIUM)
set(kv_redis_uses m)
set(document_uses m)
set(search_uses stemmer utf8proc m)
set(server_uses PkgConfig::SODIUM)
set(cli_uses PkgConfig::YAML PkgConfig::SQLITE PkgConfig::LIBPQ PkgConfig::SODIUM curl z zstd m)

# The page is taken in as it is packed.
set(page ${CMAKE_SOURCE_DIR}/src/frontend/admin/page.html.gz)
set_source_files_properties(src/frontend/admin/page.c PROPERTIES OBJECT_DEPENDS ${page} COMPILE_DEFINITIONS "PAGE_FILE=\"${page}\"")

set(saga ${CMAKE_SOURCE_DIR}/src/model/saga/saga.lua)
set_source_files_properties(src/model/saga/saga.c PROPERTIES OBJECT_DEPENDS ${saga} COMPILE_DEFINITIONS "SAGA_FILE=\"${saga}\"")
# Link-time optimisation would separate the code from the local labels of these embedded files.
set_source_files_properties(src/frontend/admin/page.c src/model/saga/saga.c PROPERTIES COMPILE_OPTIONS -fno-lto)

enable_testing()

# These run a second time, with everything they write encrypted.
set(encrypted_too part_transfers_test store_kvs_contract_test store_rocks_crash_test store_rocks_damage_test wal_crash_test wal_recover_test
    wal_unit_test segments_segments_test segments_crash_test)

# Optimizing the code of a test takes longer than running it, except for these. The libraries under test are always optimized.
set(optimized_tests raft_cluster_test swim_cluster_test pbft_cluster_test pbft_overload_test paxos_model_test crdt_leaf_test kv_redis_split_test
    frontend_door_steps_test server_part_steps_test sim_command_steps_test) # tests/tooling/instructions counts these three

# Each of the 340 test programs would copy the debug information of its libraries: a tenth of the time of `make test`.
# Test programs keep it with sanitizers and with -DCMAKE_BUILD_TYPE=Debug.
add_library(test_options INTERFACE)
if(CMAKE_BUILD_TYPE STREQUAL "RelWithDebInfo" AND NOT QUORATE_SANITIZE)
    include(CheckLinkerFlag)
    check_linker_flag(C -fuse-ld=gold HAS_GOLD)
    target_compile_options(test_options INTERFACE -g0)
    target_link_options(test_options INTERFACE LINKER:--strip-debug $<$<BOOL:${HAS_GOLD}>:-fuse-ld=gold>)
endif()

add_custom_target(fuzzers)
if(QUORATE_FUZZ)
    add_library(fuzz_main INTERFACE)
    target_link_options(fuzz_main INTERFACE -fsanitize=fuzzer,address,undefined)
else()
    add_library(fuzz_main STATIC EXCLUDE_FROM_ALL tests/tooling/fuzz/replay.c)
    target_compile_options(fuzz_main INTERFACE -O0)
    target_link_libraries(fuzz_main INTERFACE test_options)
endif()

# The name of a folder's library: raft for algorithms/raft, kv_redis for model/kv/redis, wire_resp for wire/resp.
# The layers server, frontend, feature and cli are one library each. tools/layers.py has the same rule.
function(library_of folder out)
    string(REGEX REPLACE "^(server|frontend|feature|cli)/.*" "\\1" name ${folder})
    string(REGEX REPLACE "^(algorithms|security|runtime|storage|replica|model|verify)/" "" name ${name})
    string(REPLACE "/" "_" name ${name})
    set(${out} ${name} PARENT_SCOPE)
endfunction()

# A library has the sources of its folders in src/DEPS, and links what those folders include.
file(STRINGS src/DEPS deps_lines REGEX "^[a-z0-9_/]+:")
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS src/DEPS)
foreach(line IN LISTS deps_lines)
    string(REGEX MATCH "^([a-z0-9_/]+): *(.*)$" _ "${line}")
    set(folder ${CMAKE_MATCH_1})
    string(REPLACE " " ";" uses "${CMAKE_MATCH_2}")
    library_of(${folder} name)
    list(APPEND libraries ${name})
    if(name MATCHES "^(server|frontend|feature|cli|sim)$")
        file(GLOB_RECURSE sources CONFIGURE_DEPENDS src/${folder}/*.c)
    else()
        file(GLOB sources CONFIGURE_DEPENDS src/${folder}/*.c src/${folder}/*.cc)
    endif()
    list(APPEND ${name}_sources ${sources})
    foreach(use IN LISTS uses)
        library_of(${use} used)
        if(NOT used STREQUAL name)
            list(APPEND ${name}_links q_${used})
        endif()
    endforeach()
endforeach()
list(REMOVE_DUPLICATES libraries)

# A *_test.c beside a source is one cmocka program; a *_fuzz.c one harness.
foreach(name IN LISTS libraries)
    set(sources ${${name}_sources})
    list(REMOVE_DUPLICATES sources)
    list(REMOVE_DUPLICATES ${name}_links)
    set(tests ${sources})
    set(fuzzers ${sources})
    list(FILTER sources EXCLUDE REGEX "_(test|fuzz)\\.c$")
    list(FILTER sources EXCLUDE REGEX "src/cli/main\\.c$")
    list(FILTER tests INCLUDE REGEX "_test\\.c$")
    list(FILTER fuzzers INCLUDE REGEX "_fuzz\\.c$")
    if(NOT sources)
        file(WRITE ${CMAKE_BINARY_DIR}/empty_${name}.c "typedef int quorate_empty_${name};\n")
        set(sources ${CMAKE_BINARY_DIR}/empty_${name}.c)
    endif()
    add_library(q_${name} STATIC ${sources})
    target_include_directories(q_${name} PUBLIC src)
    target_link_libraries(q_${name} PUBLIC ${${name}_links} ${${name}_uses})
    add_custom_target(${name}_tests DEPENDS q_${name})
    foreach(test IN LISTS tests)
        get_filename_component(test_name ${test} NAME_WE)
        add_executable(${name}_${test_name} ${test})
        target_link_libraries(${name}_${test_name} q_${name} PkgConfig::CMOCKA test_options)
        if(NOT "${name}_${test_name}" IN_LIST optimized_tests)
            target_compile_options(${name}_${test_name} PRIVATE -O0)
        endif()
        add_test(NAME ${name}_${test_name} COMMAND ${name}_${test_name}
                 WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
        set_tests_properties(${name}_${test_name} PROPERTIES LABELS unit TIMEOUT 1800)
        add_dependencies(${name}_tests ${name}_${test_name})
        if("${name}_${test_name}" IN_LIST encrypted_too)
            add_test(NAME ${name}_${test_name}_encrypted COMMAND ${name}_${test_name}
                     WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
            set_tests_properties(${name}_${test_name}_encrypted PROPERTIES LABELS unit TIMEOUT 1800
                                 ENVIRONMENT ENCRYPTED=1)
        endif()
    endforeach()
    foreach(fuzzer IN LISTS fuzzers)
        get_filename_component(fuzz_name ${fuzzer} NAME_WE)
        add_executable(${fuzz_name} EXCLUDE_FROM_ALL ${fuzzer})
        target_link_libraries(${fuzz_name} q_${name} PkgConfig::CMOCKA fuzz_main)
        add_dependencies(fuzzers ${fuzz_name})
    endforeach()
endforeach()

# Fault injection changes inline functions of the environment, so its test has a copy of that library.
get_target_property(environment_sources q_env SOURCES)
target_sources(env_faults_test PRIVATE ${environment_sources})
target_compile_definitions(env_faults_test PRIVATE QUORATE_FAULTS)
if(QUORATE_FAULTS) # only where it is used, so that ccache has all other objects
    set_property(SOURCE ${environment_sources} src/base/mem.c src/cli/admin/version.c
                 APPEND PROPERTY COMPILE_DEFINITIONS QUORATE_FAULTS)
endif()

if(EXISTS ${CMAKE_SOURCE_DIR}/src/cli/main.c)
    include(tools/commit.cmake)
    set_source_files_properties(src/cli/main.c PROPERTIES COMPILE_DEFINITIONS "QUORATE_COMMIT=\"${quorate_commit}\"")
    add_executable(quorate src/cli/main.c)
    target_link_libraries(quorate q_cli)
    # The program as its next release would be: one level more. tests/operations/ops upgrades a cluster to it.
    file(GLOB_RECURSE next_sources CONFIGURE_DEPENDS src/server/*.c src/frontend/*.c src/feature/*.c)
    list(FILTER next_sources EXCLUDE REGEX "_(test|fuzz)\\.c$")
    add_executable(quorate_next EXCLUDE_FROM_ALL src/cli/main.c ${next_sources})
    target_compile_definitions(quorate_next PRIVATE QUORATE_LEVEL_MAX=5)
    target_link_libraries(quorate_next q_cli)
    # A member of ledgers that lies: tests/engines/ledger.
    add_executable(quorate_liar EXCLUDE_FROM_ALL src/cli/main.c src/server/engine/ledger/ledgers.c src/server/engine/ledger/ledgers_ask.c tests/engines/ledger/liar.c)
    target_compile_definitions(quorate_liar PRIVATE QUORATE_LIAR)
    target_link_libraries(quorate_liar q_cli)
    # What `make bench` measures with: the floor, and a disk that takes its time.
    add_executable(floor EXCLUDE_FROM_ALL bench/floor.c)
    add_library(slow_disk MODULE EXCLUDE_FROM_ALL bench/slow_disk.c)
    set_target_properties(slow_disk PROPERTIES PREFIX "")
    include(tools/package.cmake)
endif()
