src_libkula_a_SOURCES += \
	src/log/clean.c \
	src/log/frame.c \
	src/log/frame.h \
	src/log/inside.h \
	src/log/log.c \
	src/log/log.h \
	src/log/manifest.c \
	src/log/manifest.h \
	src/log/mark.c \
	src/log/mark.h \
	src/log/order.c \
	src/log/order.h \
	src/log/prefix.c \
	src/log/prefix.h \
	src/log/room.c \
	src/log/room.h \
	src/log/summary.c \
	src/log/summary.h \
	src/log/thin.c \
	src/log/thin.h \
	src/log/thread.c
