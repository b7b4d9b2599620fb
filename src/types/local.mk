src_libkula_a_SOURCES += \
	src/types/collection.h \
	src/types/hll.c \
	src/types/hll.h
