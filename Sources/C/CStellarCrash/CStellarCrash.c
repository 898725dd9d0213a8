// Crash reports for release builds. Swift's own backtracer needs a 10 MB helper program and an unstripped binary, and a node
// has neither. This file is in C because a signal handler must not allocate memory (signal-safety(7)).
#include "CStellarCrash.h"

#include <errno.h>
#include <fcntl.h>
#include <link.h>
#include <pthread.h>
#include <setjmp.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>
#include <unwind.h>
#include <zlib.h>

enum {
    MAXIMUM_FRAMES = 48,
    // Longer function names are cut off.
    LINE_BYTES = 256,
    SIGNAL_STACK_BYTES = 64 * 1024,
    // inflate needs its 32 KiB window and about 7 KiB of state (zconf.h).
    INFLATE_BYTES = 64 * 1024,
    // A report that hangs, such as on a full pipe, must not keep the supervisor from restarting the daemon.
    DEADLINE_SECONDS = 10,
// The DWARF number of x29 or rbp.
#ifdef __aarch64__
    FRAME_POINTER_REGISTER = 29,
#else
    FRAME_POINTER_REGISTER = 6,
#endif
};

// The linker defines these as the start of the binary and the end of its code.
extern const char __ehdr_start[], etext[];

static struct frame {
    uintptr_t address;
    char name[LINE_BYTES];
} frames[MAXIMUM_FRAMES];
static volatile int frame_count;

static int is_in_binary(uintptr_t address) { return address >= (uintptr_t)__ehdr_start && address < (uintptr_t)etext; }

// MARK: Function names

static void *allocate(void *context, unsigned count, unsigned size) {
    static _Alignas(16) char arena[INFLATE_BYTES];
    static size_t used;
    size_t start = used;
    used += ((size_t)count * size + 15) & ~(size_t)15;
    return used <= sizeof arena ? arena + start : NULL;
}

// Points the stream at the section that scripts/build/release.sh adds, if the binary has one (elf(5)).
static void open_symbols(z_stream *stream) {
    int fd = open("/proc/self/exe", O_RDONLY | O_CLOEXEC);
    char *file = mmap(NULL, lseek(fd, 0, SEEK_END), PROT_READ, MAP_PRIVATE, fd, 0);
    if (file == MAP_FAILED) return;
    ElfW(Ehdr) *header = (void *)file;
    ElfW(Shdr) *sections = (void *)(file + header->e_shoff);
    for (int i = 0; i < header->e_shnum; i++) {
        if (strcmp(file + sections[header->e_shstrndx].sh_offset + sections[i].sh_name, ".stellar_symbols") != 0) continue;
        stream->next_in = (Bytef *)file + sections[i].sh_offset;
        stream->avail_in = (uInt)sections[i].sh_size;
    }
}

// The section is gzipped text, with a line "SIZE NAME" for each function in address order. Sizes are hexadecimal, and add
// up to the next function's offset in the binary.
static void name_frames(void) {
    z_stream stream = {.zalloc = allocate};
    open_symbols(&stream);
    char chunk[4096], line[LINE_BYTES];
    size_t length = 0;
    uintptr_t start = (uintptr_t)__ehdr_start;
    for (int status = inflateInit2(&stream, 16 + MAX_WBITS); status == Z_OK;) {
        stream.next_out = (Bytef *)chunk;
        stream.avail_out = sizeof chunk;
        status = inflate(&stream, Z_NO_FLUSH);
        for (char *next = chunk; next < (char *)stream.next_out; next++) {
            if (*next != '\n') {
                if (length < sizeof line - 1) line[length++] = *next;
                continue;
            }
            line[length] = 0;
            length = 0;
            char *name;
            uintptr_t size = strtoul(line, &name, 16);
            for (int i = 0; i < frame_count; i++) {
                if (frames[i].address - start < size) strcpy(frames[i].name, name);
            }
            start += size;
        }
    }
}

// MARK: The report

static void print(const char *text) { (void)!write(STDERR_FILENO, text, strlen(text)); }

static void print_address(uintptr_t address) {
    char text[2 * sizeof address + 1] = {0}, *start = text + sizeof text - 1;
    do *--start = "0123456789abcdef"[address % 16];
    while (address /= 16);
    print("0x");
    print(start);
}

static _Unwind_Reason_Code add_frame(struct _Unwind_Context *context, void *frame_pointer) {
    int is_interrupted;
    uintptr_t address = _Unwind_GetIPInfo(context, &is_interrupted);
    // Skip the handler's own frames. A return address points past its call, possibly into the next function.
    if (is_interrupted || (frame_count > 0 && address != 0)) frames[frame_count++].address = address - !is_interrupted;
    *(uintptr_t *)frame_pointer = is_in_binary(address) ? _Unwind_GetGR(context, FRAME_POINTER_REGISTER) : 0;
    return frame_count < MAXIMUM_FRAMES ? _URC_NO_REASON : _URC_END_OF_STACK;
}

// C libraries have unwind tables but no frame pointers, and some Swift functions have only frame pointers. So use the tables
// as far as they go, and then follow the frame pointers.
static void walk_stack(void) {
    uintptr_t pointer = 0;
    _Unwind_Backtrace(add_frame, &pointer);
    while (pointer && frame_count < MAXIMUM_FRAMES) {
        // Swift marks the frame of an async function by setting bit 60.
        volatile uintptr_t *record = (uintptr_t *)(pointer & ~(1ULL << 60));
        frames[frame_count].address = record[1] - 1;
        if (!is_in_binary(frames[frame_count].address)) return;
        frame_count++;
        pointer = record[0];
    }
}

static void report(int number, siginfo_t *information, void *context) {
    static _Atomic pid_t reporter;
    static sigjmp_buf recovery;
    pid_t first = 0;
    if (!atomic_compare_exchange_strong(&reporter, &first, gettid())) {
        // Walking a corrupt stack can crash too. Report the frames so far.
        if (first == gettid()) siglongjmp(recovery, 1);
        for (;;) pause();
    }
    sigset_t deadline;
    sigemptyset(&deadline);
    sigaddset(&deadline, SIGALRM);
    pthread_sigmask(SIG_UNBLOCK, &deadline, NULL);
    alarm(DEADLINE_SECONDS);

    if (!sigsetjmp(recovery, 0)) walk_stack();
    if (!sigsetjmp(recovery, 0)) name_frames();
    print("*** Signal SIG");
    print(sigabbrev_np(number));
    if (information->si_code > 0) {
        print(" at ");
        print_address((uintptr_t)information->si_addr);
    }
    print(": stellar crashed. Please report this stack trace, with the output of: stellar --version\n");
    for (struct frame *frame = frames; frame < frames + frame_count; frame++) {
        Dl_info place = {.dli_fname = "stellar", .dli_fbase = (void *)__ehdr_start};
        // dladdr takes the loader's lock, which the deadline covers.
        if (!is_in_binary(frame->address) && !dladdr((void *)frame->address, &place)) place = (Dl_info){.dli_fname = "?"};
        print("    ");
        print(place.dli_fname);
        print("+");
        print_address(frame->address - (uintptr_t)place.dli_fbase);
        if (place.dli_sname) print(" ");
        print(place.dli_sname ? place.dli_sname : frame->name);
        print("\n");
    }
    signal(number, SIG_DFL);
    raise(number);
}

void CStellar_report_crashes(void) {
    static const int numbers[] = {SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGSEGV, SIGSYS, SIGTRAP};
    struct sigaction action = {.sa_sigaction = report, .sa_flags = SA_SIGINFO | SA_ONSTACK | SA_NODEFER}, current;
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) {
        if (sigaction(numbers[i], NULL, &current) == 0 && current.sa_handler == SIG_DFL) sigaction(numbers[i], &action, NULL);
    }
}

// MARK: Stack overflows

// After a stack overflow, the handler needs another stack (sigaltstack(2)). Dispatch and SwiftNIO create the threads, so the
// release is linked with --wrap=pthread_create to give each of them one.
__attribute__((weak)) extern typeof(pthread_create) __real_pthread_create;

struct thread {
    void *(*body)(void *);
    void *argument;
};

static void *run_thread(void *pointer) {
    struct thread thread = *(struct thread *)pointer;
    free(pointer);
    char stack[SIGNAL_STACK_BYTES];
    sigaltstack(&(stack_t){.ss_sp = stack, .ss_size = sizeof stack}, NULL);
    void *result = thread.body(thread.argument);
    sigaltstack(&(stack_t){.ss_flags = SS_DISABLE}, NULL);
    return result;
}

int __wrap_pthread_create(pthread_t *id, const pthread_attr_t *attributes, void *(*body)(void *), void *argument) {
    size_t size;
    // A thread that asks for a small stack has no room to spare.
    if (attributes && pthread_attr_getstacksize(attributes, &size) == 0 && size < 16 * SIGNAL_STACK_BYTES) {
        return __real_pthread_create(id, attributes, body, argument);
    }
    struct thread *thread = malloc(sizeof *thread);
    if (!thread) return EAGAIN;
    *thread = (struct thread){body, argument};
    int error = __real_pthread_create(id, attributes, run_thread, thread);
    if (error) free(thread);
    return error;
}
