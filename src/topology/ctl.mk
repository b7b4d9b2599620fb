src_libkula_a_SOURCES += \
	src/node/agreed.h \
	src/node/config_command.c \
	src/node/jobs.c \
	src/node/jobs.h \
	src/node/ring_config.c \
	src/node/ring_config.h \
	src/replica/transfer.c \
	src/replica/transfer.h
