src_libkula_a_SOURCES += \
	src/types/collection.h
