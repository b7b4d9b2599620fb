AM_CPPFLAGS += $(HTTP_CFLAGS)
src_kula_server_LDADD = $(KULA_LIBS) $(HTTP_LIBS)

console_files = $(sort $(wildcard $(top_srcdir)/src/system/admin/console/*.*))
nodist_src_libkulaos_a_SOURCES = src/system/admin/embedded.c
CLEANFILES += src/system/admin/embedded.c

src/system/admin/embedded.c: $(top_srcdir)/src/system/admin/embed $(console_files)
	$(AM_V_GEN)$(MKDIR_P) src/system/admin && \
	    $(top_srcdir)/src/system/admin/embed $(console_files) >$@.new && mv $@.new $@
