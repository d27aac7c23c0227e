# The target lua: Lua 5.1, in the program itself. Where Lua calls these functions of C it calls ours
# (src/model/script/limits.h): they count what they do, and answer the same on every machine.
# Only a static library can be changed like that. Without one, and on arm64, Lua is compiled from source.
set(lua_replaced memcpy memcmp pow strcoll strtod strtoul)

function(check_lua_library is_suitable path)
    execute_process(COMMAND ${CMAKE_NM} ${path} OUTPUT_VARIABLE symbols ERROR_QUIET)
    list(TRANSFORM lua_replaced PREPEND "U " OUTPUT_VARIABLE wanted)
    foreach(symbol "T lua_setfenv" ${wanted}) # Lua 5.2 has no lua_setfenv
        if(NOT symbols MATCHES " ${symbol}\n")
            message(STATUS "Lua: ${path} is unsuitable, because nm does not list \"${symbol}\"")
            set(${is_suitable} FALSE PARENT_SCOPE)
            return()
        endif()
    endforeach()
endfunction()

function(check_lua_headers is_suitable dir)
    file(STRINGS ${dir}/lua.h version REGEX "define[ \t]+LUA_VERSION_NUM[ \t]+501")
    if(NOT version OR EXISTS ${dir}/luajit.h)
        set(${is_suitable} FALSE PARENT_SCOPE)
    endif()
endfunction()

set(lua_names lua5.1 lua-5.1 lua51 lua)
pkg_search_module(LUA_PC QUIET lua5.1 lua-5.1 lua51 lua<5.2)
find_path(LUA_HEADERS lua.h HINTS ${LUA_PC_INCLUDE_DIRS} PATH_SUFFIXES ${lua_names} VALIDATOR check_lua_headers)
if(NOT CMAKE_SYSTEM_PROCESSOR STREQUAL "aarch64")
    list(TRANSFORM lua_names REPLACE ".+" "lib\\0.a" OUTPUT_VARIABLE lua_archives)
    find_library(LUA_STATIC NAMES ${lua_archives} HINTS ${LUA_PC_LIBRARY_DIRS} PATH_SUFFIXES ${lua_names}
                 VALIDATOR check_lua_library)
endif()

set(lua_dir ${CMAKE_BINARY_DIR}/lua)
if(LUA_STATIC AND LUA_HEADERS)
    message(STATUS "Lua: ${LUA_STATIC}, with the headers in ${LUA_HEADERS}")
    set(lua_library ${LUA_STATIC})
else()
    message(STATUS "Lua: compiled from source")
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${CMAKE_CURRENT_LIST_DIR}/lua-source.sh)
    if(${CMAKE_CURRENT_LIST_DIR}/lua-source.sh IS_NEWER_THAN ${lua_dir}/unpacked)
        execute_process(COMMAND ${CMAKE_CURRENT_LIST_DIR}/lua-source.sh ${lua_dir} RESULT_VARIABLE failed)
        if(failed)
            message(FATAL_ERROR "Quorate needs the source of Lua 5.1.5: see the lines above. On x86-64, the headers "
                                "and a static library of Lua 5.1 do too: name them with -DLUA_HEADERS=DIR and "
                                "-DLUA_STATIC=FILE. A shared library or LuaJIT does not.")
        endif()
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
    set(lua_library $<TARGET_FILE:lua_source>)
    if(NOT LUA_HEADERS)
        set(LUA_HEADERS ${lua_dir}/headers)
    endif()
endif()

set(lua_own ${CMAKE_BINARY_DIR}/liblua_own.a)
foreach(name IN LISTS lua_replaced)
    list(APPEND lua_renamed --redefine-sym ${name}=script_lua_${name})
endforeach()
add_custom_command(OUTPUT ${lua_own} DEPENDS ${lua_library}
                   COMMAND ${CMAKE_OBJCOPY} ${lua_renamed} ${lua_library} ${lua_own})
add_custom_target(lua_own DEPENDS ${lua_own})
add_library(lua INTERFACE)
add_dependencies(lua lua_own)
target_link_libraries(lua INTERFACE ${lua_own} m ${CMAKE_DL_LIBS})

# Our code includes <lua5.1/lua.h>. A link gives that name to any other directory.
if(NOT LUA_HEADERS STREQUAL "/usr/include/lua5.1")
    file(MAKE_DIRECTORY ${lua_dir}/include)
    file(CREATE_LINK ${LUA_HEADERS} ${lua_dir}/include/lua5.1 SYMBOLIC)
    target_include_directories(lua SYSTEM INTERFACE ${lua_dir}/include)
endif()
