# The target lua_source: Lua for arm64, compiled with the operators of src/model/script/operators.h.
set(lua_dir ${CMAKE_BINARY_DIR}/lua)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${CMAKE_CURRENT_LIST_DIR}/lua-source.sh)
if(${CMAKE_CURRENT_LIST_DIR}/lua-source.sh IS_NEWER_THAN ${lua_dir}/unpacked)
    execute_process(COMMAND ${CMAKE_CURRENT_LIST_DIR}/lua-source.sh ${lua_dir} COMMAND_ERROR_IS_FATAL ANY)
    file(TOUCH ${lua_dir}/unpacked)
endif()
file(GLOB lua_files ${lua_dir}/src/l*.c)
list(FILTER lua_files EXCLUDE REGEX "/(lua|luac|linit|loadlib|l(db|io|math|os)lib)\\.c$")
add_library(lua_source STATIC ${lua_files})
target_include_directories(lua_source PRIVATE src)

# Lua's calls of the C library are renamed and counted as steps, so no build option may change them.
# With C23 or _GNU_SOURCE, glibc 2.38 and later give strtoul another name.
set_target_properties(lua_source PROPERTIES C_STANDARD 17 COMPILE_OPTIONS
    "-O2;-w;-fsigned-char;-ffp-contract=off;-fno-omit-frame-pointer;-fno-builtin-bcmp;-U_GNU_SOURCE;-U_FORTIFY_SOURCE;-DLUA_USE_POSIX")
