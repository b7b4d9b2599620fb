src_libkula_a_SOURCES += \
	src/node/control.c \
	src/node/control.h \
	src/node/events.c \
	src/node/events.h
src_libkulaos_a_SOURCES += src/os/hook.c src/os/hook.h
tests_unit_os_test_os_SOURCES += tests/unit/os/test_hook.c
