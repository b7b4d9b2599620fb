src_libkula_a_SOURCES += \
	src/node/control.c \
	src/node/control.h \
	src/node/events.c \
	src/node/events.h
