src_libkula_a_SOURCES += \
	src/log/clean.c \
	src/log/frame.c \
	src/log/frame.h \
	src/log/inside.h \
	src/log/log.c \
	src/log/log.h \
	src/log/manifest.c \
	src/log/manifest.h \
	src/log/room.c \
	src/log/thread.c \
	src/node/log.h
src_libkulaos_a_SOURCES += \
	src/os/log_manifest.c \
	src/os/log_manifest.h \
	src/os/mapped_file.c \
	src/os/mapped_file.h \
	src/server/log_survey.c \
	src/server/log_survey.h
