# Scripts that users load into their own databases. docs/guards.md explains them.
install(FILES postgresql.sql mariadb.sql sqlite.sql redis.lua DESTINATION "${CMAKE_INSTALL_DATADIR}/lockstep/guards")
install(FILES "${PROJECT_SOURCE_DIR}/docs/guards.md" DESTINATION "${CMAKE_INSTALL_DOCDIR}")
