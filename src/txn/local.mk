src_libkula_a_SOURCES += \
	src/txn/txn.c \
	src/txn/txn.h
