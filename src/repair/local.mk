src_libkula_a_SOURCES += \
	src/repair/oneway/apply.c \
	src/repair/oneway/apply.h \
	src/repair/oneway/changes.c \
	src/repair/oneway/changes.h \
	src/repair/oneway/counts.h \
	src/repair/oneway/oneway.c \
	src/repair/oneway/oneway.h \
	src/repair/oneway/protocol.c \
	src/repair/oneway/protocol.h \
	src/repair/oneway/sink.c \
	src/repair/oneway/sink.h \
	src/repair/oneway/source.c \
	src/repair/oneway/source.h \
	src/repair/oneway/staging.c \
	src/repair/oneway/staging.h
EXTRA_DIST += src/repair/oneway/README
