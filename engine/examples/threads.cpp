// threads.cpp: many threads append through one client, so that their records share commits.
//
//     c++ -std=c++23 -pthread threads.cpp $(pkg-config --cflags --libs libthole) -o threads
//     ./threads CONFIG THREADS COUNT
//
// It prints OFFSET RECORD for each acknowledged record. A thread ends at a record that is refused
// or unknown, and names it on stderr. The program then exits with 1.
#include <thole.h>

#include <atomic>
#include <cerrno>
#include <cstdio>
#include <deque>
#include <format>
#include <future>
#include <memory>
#include <mutex>
#include <print>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

// The record is in the log once or not at all, so appending it again may duplicate it. After any
// other exception it is not in the log.
struct UnknownOutcome : std::runtime_error {
    using runtime_error::runtime_error;
};

// One thread owns the client. The others reach it through a queue and thole_wake().
class SharedLog
{
  public:
    explicit SharedLog(const char *config)
    {
        thole_settings settings{};
        settings.size = sizeof settings;
        settings.config_path = config;
        thole_error error;
        client.reset(thole_client_open(&settings, &error));
        if (!client) {
            throw std::runtime_error(error.text);
        }
        owner = std::thread(&SharedLog::serve, this);
    }

    // The client closes after this, and so after the last wake.
    ~SharedLog()
    {
        (void)close();
    }

    // Waits for all outcomes. Returns whether all records are committed, also those whose futures
    // were dropped. No append may follow.
    [[nodiscard]] bool close()
    {
        if (!is_closing.exchange(true)) {
            thole_wake(client.get());
            owner.join();
        }
        return !has_failed;
    }

    [[nodiscard]] std::future<uint64_t> append(std::string data)
    {
        std::unique_lock lock(mutex);
        auto offset = queue.emplace_back(Job{std::move(data), {}}).offset.get_future();
        lock.unlock();
        thole_wake(client.get());
        return offset;
    }

  private:
    struct Job {
        std::string data;
        std::promise<uint64_t> offset;
    };

    void serve()
    {
        for (;;) {
            bool is_last = is_closing; // Before the queue, so that no job comes in between.
            submit_queue();
            if (is_last && sent.empty()) {
                return flush();
            }
            thole_serve(client.get(), -1); // -EINTR only means a wake or a signal.
            hand_out();
        }
    }

    // With THOLE_ACK_EARLY an acknowledged record can be lost until a flush has succeeded.
    void flush()
    {
        int result;
        do {
            result = thole_flush(client.get());
        } while (result == -EINTR);
        if (result != 0) {
            std::println(stderr, "threads: {}", thole_error_text(client.get()));
            has_failed = true;
        }
    }

    // After a timeout the session stops, and all further appends fail with -ESHUTDOWN. This program
    // gives up then, because after thole_reopen() a record could overtake an unknown one.
    void submit_queue()
    {
        for (std::lock_guard lock(mutex); !queue.empty(); queue.pop_front()) {
            Job &job = queue.front();
            int result = thole_append(client.get(), job.data.data(), job.data.size(), 0);
            if (result == -EAGAIN) {
                return; // The next outcome makes room.
            }
            if (result == 0) {
                sent.push_back(std::move(job.offset));
            } else {
                fail(job.offset, THOLE_REFUSED);
            }
        }
    }

    void hand_out()
    {
        for (thole_completion done; thole_next(client.get(), &done, 1) == 1; sent.pop_front()) {
            if (done.reason == THOLE_NONE) {
                sent.front().set_value(done.offset);
            } else {
                fail(sent.front(), done.outcome);
            }
        }
    }

    void fail(std::promise<uint64_t> &offset, thole_outcome outcome)
    {
        auto text =
            std::format("{}: {}", thole_outcome_name(outcome), thole_error_text(client.get()));
        has_failed = true;
        offset.set_exception(outcome == THOLE_UNKNOWN
                                 ? std::make_exception_ptr(UnknownOutcome(text))
                                 : std::make_exception_ptr(std::runtime_error(text)));
    }

    std::unique_ptr<thole, decltype(&thole_close)> client{nullptr, thole_close};
    std::mutex mutex; // For `queue`.
    std::deque<Job> queue;
    std::deque<std::promise<uint64_t>> sent; // Outcomes come in this order.
    std::atomic<bool> is_closing = false;
    bool has_failed = false;
    std::thread owner;
};

static void write_records(SharedLog &log, int thread, int count)
{
    for (int i = 0; i < count; i++) {
        std::string record = std::format("{}-{}", thread, i);
        uint64_t offset;
        try {
            offset = log.append(record).get();
        } catch (const std::runtime_error &error) {
            std::println(stderr, "threads: record {} is {}", record, error.what());
            return;
        }
        std::println("{} {}", offset, record);
    }
}

int main(int argc, char **argv)
{
    int threads = 0;
    int count = 0;
    char rest;
    if (argc != 4 || std::sscanf(argv[2], "%9d%c", &threads, &rest) != 1 ||
        std::sscanf(argv[3], "%9d%c", &count, &rest) != 1 || threads < 0 || count < 0) {
        std::println(stderr, "usage: threads CONFIG THREADS COUNT");
        return 2;
    }
    std::setvbuf(stdout, nullptr, _IOLBF, 0);
    try {
        SharedLog log(argv[1]);
        std::vector<std::future<void>> writers; // They end before the log does.
        for (int thread = 0; thread < threads; thread++) {
            writers.push_back(
                std::async(std::launch::async, write_records, std::ref(log), thread, count));
        }
        for (auto &writer : writers) {
            writer.get();
        }
        return log.close() ? 0 : 1;
    } catch (const std::exception &error) {
        std::println(stderr, "threads: {}", error.what());
        return 1;
    }
}
