src_libkula_a_SOURCES += \
	src/diagnosis/diagnosis.c \
	src/diagnosis/diagnosis.h \
	src/diagnosis/impact.c \
	src/diagnosis/impact.h
