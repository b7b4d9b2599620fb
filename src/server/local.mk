src_libkulaos_a_SOURCES += \
	src/server/acl_file.c \
	src/server/acl_file.h \
	src/server/config_file.c \
	src/server/config_file.h \
	src/server/identity.c \
	src/server/identity.h \
	src/server/log_load.c \
	src/server/log_load.h \
	src/server/log_setup.c \
	src/server/log_setup.h \
	src/server/log_survey.c \
	src/server/log_survey.h \
	src/server/options.c \
	src/server/options.h \
	src/server/preflight.c \
	src/server/preflight.h \
	src/server/prepare.c \
	src/server/prepare.h \
	src/server/rdb_load.c \
	src/server/rdb_load.h \
	src/server/reload.c \
	src/server/reload.h \
	src/server/ring_setup.c \
	src/server/ring_setup.h \
	src/server/secret.c \
	src/server/secret.h \
	src/server/seeds.c \
	src/server/seeds.h \
	src/server/server.c \
	src/server/server.h \
	src/server/start_errors.c \
	src/server/start_errors.h \
	src/server/start_timer.c \
	src/server/start_timer.h \
	src/server/tls_setup.c \
	src/server/tls_setup.h
EXTRA_DIST += src/server/README
