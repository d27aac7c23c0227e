# `make install`, and the Debian package that CPack makes of it.
install(TARGETS quorate RUNTIME DESTINATION bin)
# The program writes its manual pages.
install(CODE "set(pages \"\$ENV{DESTDIR}\${CMAKE_INSTALL_PREFIX}/share/man/man1\")
    file(MAKE_DIRECTORY \"\${pages}\")
    execute_process(COMMAND $<TARGET_FILE:quorate> help --man \"\${pages}\" COMMAND_ERROR_IS_FATAL ANY)")
install(FILES share/completions/quorate.bash DESTINATION share/bash-completion/completions RENAME quorate)
install(FILES share/completions/_quorate DESTINATION share/zsh/site-functions)
install(FILES share/completions/quorate.fish DESTINATION share/fish/vendor_completions.d)
install(DIRECTORY share/examples DESTINATION share/doc/quorate)
include(tools/manual.cmake)
install(DIRECTORY share/prometheus share/grafana DESTINATION share/quorate)
install(FILES LICENSE DESTINATION share/doc/quorate RENAME copyright)
install(FILES share/systemd/quorate.service share/systemd/quorate-backup@.service DESTINATION lib/systemd/system)
# Only the package owns files in /etc: `make install` would write over yours.
install(FILES share/examples/one.yaml DESTINATION /etc/quorate RENAME quorate.yaml COMPONENT debian EXCLUDE_FROM_ALL)

file(STRINGS src/cli/common/commands.h version REGEX "define QUORATE_VERSION")
string(REGEX REPLACE ".*\"(.*)\".*" "\\1" version "${version}")
# Each commit's package is newer than the one before, and older than the coming release.
if(NOT quorate_commit STREQUAL "v${version}" AND quorate_commit_time)
    set(ENV{SOURCE_DATE_EPOCH} ${quorate_commit_time})
    string(TIMESTAMP day "%Y%m%d%H%M%S" UTC)
    unset(ENV{SOURCE_DATE_EPOCH})
    string(REPLACE "-" "." version "${version}~${day}.${quorate_commit}")
endif()

set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_NAME quorate)
set(CPACK_PACKAGE_VERSION ${version})
set(CPACK_PACKAGE_CONTACT "The Quorate project <maintainers@quorate.invalid>")
file(STRINGS src/cli/common/commands.h summary REGEX "define QUORATE_SUMMARY")
string(REGEX REPLACE ".*\"(.*)\".*" "\\1" CPACK_PACKAGE_DESCRIPTION_SUMMARY "${summary}")
set(CPACK_DEBIAN_PACKAGE_DESCRIPTION "Replicates data across machines, and acknowledges a write once a majority
 has it on disk. Works with unmodified clients. Rebalances and repairs its
 replicas automatically.")
set(CPACK_INSTALL_CMAKE_PROJECTS "${CMAKE_BINARY_DIR};quorate;Unspecified;/;${CMAKE_BINARY_DIR};quorate;debian;/")
set(CPACK_SET_DESTDIR ON)
set(CPACK_INSTALL_PREFIX /usr)
set(CPACK_STRIP_FILES ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SECTION database)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
# The package depends on the system's C++ library, even if the compiler has brought its own.
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS_PRIVATE_DIRS /usr/lib/${CMAKE_SYSTEM_PROCESSOR}-linux-gnu)
# ca-certificates: the trust store for https steps of sagas, trace collectors and commands without --tls-ca.
set(CPACK_DEBIAN_PACKAGE_DEPENDS "adduser, ca-certificates")
set(CPACK_DEBIAN_PACKAGE_RECOMMENDS redis-tools)
set(CPACK_DEBIAN_COMPRESSION_TYPE xz)
set(debian ${CMAKE_SOURCE_DIR}/share/debian)
set(CPACK_DEBIAN_PACKAGE_CONTROL_EXTRA ${debian}/conffiles ${debian}/postinst ${debian}/prerm ${debian}/postrm)
include(CPack)

# The program of the tarball: it looks for its libraries beside itself, and they for theirs (DT_RPATH; DT_RUNPATH
# would be the program's alone).
add_executable(quorate_portable EXCLUDE_FROM_ALL src/cli/main.c)
target_link_libraries(quorate_portable q_cli)
target_link_options(quorate_portable PRIVATE -Wl,--disable-new-dtags)
set_target_properties(quorate_portable PROPERTIES BUILD_RPATH "$ORIGIN/../lib/quorate")
