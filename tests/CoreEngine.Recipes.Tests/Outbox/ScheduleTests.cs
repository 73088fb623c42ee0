using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Recipes.Outbox;
using Xunit;

namespace CoreEngine.Recipes.Tests.Outbox;

/// <summary>The schedule in virtual time, with the default options. A key's first letter names its destination.
/// </summary>
public class ScheduleTests
{
    private static readonly (DeliveryResult, double) Success = (DeliveryResult.Applied, 0.005);

    /// <summary>Of 10,000 keys, 60% are healthy, 5% slow, 0.5% hang, and the others get errors or refusals. Each
    /// second, healthy keys get new effects.</summary>
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void Healthy_keys_flow_beside_slow_and_failing_ones_whose_requests_are_bounded(ulong seed)
    {
        var random = new Prng(seed);
        string[] keys = [.. Enumerable.Range(0, 10_000).Select(i => random.Between(0, 1000) switch
        {
            < 600 => $"h{i}",
            < 650 => $"s{i}",
            < 655 => $"t{i}",
            < 800 => $"e{i}",
            _ => $"u{i}",
        })];
        string[] healthy = [.. keys.Where(key => key[0] == 'h')];
        var run = new ScheduleRun(seed) { Sink = batch => Answer(batch[0].Key[0], random) };
        run.Emit([.. keys, .. keys]);

        // Untried keys look alike, and finding those that hang or are slow takes over 2,000 seconds of the slots' time.
        for (int minute = 0; minute < 10; minute++)
        {
            int waiting = healthy.Count(run.IsPending);
            run.Run(60);
            Assert.InRange(healthy.Count(run.IsPending), 0, int.Max(0, waiting - 200));
        }

        Assert.DoesNotContain(healthy, run.IsPending);
        for (int second = 0; second < 300; second++)
        {
            string[] some = [.. Enumerable.Range(0, 20).Select(_ => healthy[random.Between(0, healthy.Length)])];
            run.Emit(some);
            run.Run(1);
            Assert.DoesNotContain(some, run.IsPending);
        }

        // A failing key gets a first attempt. Both queues for retries make ten calls a second.
        double[] failed = [.. run.Calls.Where(call => !call.IsApplied).Select(call => call.At)];
        Assert.InRange(failed.Count(at => at < 600), 1, keys.Count(key => key[0] is 't' or 'e' or 'u') + (2 * 6080));
        Assert.InRange(failed.Count(at => at >= 600), 1, 2 * ((300 * 10) + 80));
        Assert.DoesNotContain(keys.Where(key => key[0] == 's'), run.IsPending);

        run.Sink = _ => Success;
        run.Run(100);
        Assert.Equal(0, run.Pending);
    }

    [Theory]
    [InlineData(16, 16, 60, false)]
    [InlineData(16, 1000, 60, false)]
    [InlineData(16, 40, 3, false)]
    [InlineData(256, 16, 60, false)]
    [InlineData(256, 20, 60, true)]
    [InlineData(256, 1000, 60, false)]
    [InlineData(256, 40, 3, true)]
    public void A_healthy_key_flows_in_every_round_of_keys_that_hang_or_are_slow(
        int callsMax, int count, double seconds, bool wereHealthy)
    {
        var run = new ScheduleRun(1, callsMax: callsMax) { Sink = _ => Success };
        run.Emit(["h", .. Keys("t", wereHealthy ? count : 0)]);
        run.Run(1);
        run.Sink = batch => batch[0].Key[0] == 't' ? (DeliveryResult.Applied, seconds) : Success;
        run.Emit(Enumerable.Repeat(Keys("t", count), 10).SelectMany(keys => keys));

        // Keys that were healthy share a queue with "h", and each 16 of them take half a second to be found late.
        run.Run(0.1 + (wereHealthy ? 0.5 * (count / 17) : 0));
        for (int round = 0; round < 300; round++)
        {
            // New keys need the slots that late calls give up, and look like the untried keys that hang.
            string[] keys = callsMax > 16 && count < 100 && round > 0 ? ["h", $"new{round}"] : ["h"];
            run.Emit(keys);
            run.Run(0.6);
            Assert.DoesNotContain(keys, run.IsPending);
        }
    }

    [Fact]
    public void A_new_key_does_not_wait_for_a_backlog_of_untried_keys_that_hang()
    {
        var run = new ScheduleRun(1, callsMax: 256) { Sink = batch => batch[0].Key == "h" ? Success : (default, 60) };
        run.Emit(Keys("t", 200));
        run.Run(0.1);
        run.Emit("h");
        run.Run(0.5);
        Assert.False(run.IsPending("h"));
    }

    [Theory]
    [InlineData(16)]
    [InlineData(256)]
    public void A_sink_that_is_slow_for_all_keys_settles_at_its_concurrency(int callsMax)
    {
        var run = new ScheduleRun(1, callsMax: callsMax) { Sink = _ => (DeliveryResult.Applied, 3) };
        run.Emit(Enumerable.Repeat(Keys("s", 100), 10).SelectMany(keys => keys));
        run.Run(61.3);
        Assert.Equal(16, run.Running);
    }

    [Theory]
    [InlineData(0.05)]
    [InlineData(0.2)]
    [InlineData(2)]
    public void Every_batch_of_a_slow_handler_fits_a_drain(double secondsEach)
    {
        var run = new ScheduleRun(1, 256, 1) { Sink = batch => (DeliveryResult.Applied, batch.Count * secondsEach) };
        run.Emit([.. Keys("s", 300), .. Keys("s", 300)]);
        run.Run((600 * secondsEach) + 1);

        Assert.Equal(0, run.Pending);
        Assert.InRange(run.Calls.Max(call => call.Effects) * secondsEach, 2, 4);
    }

    [Theory]
    [InlineData(0.005)]
    [InlineData(4)]
    [InlineData(12)]
    public void Batches_grow_to_the_limit_if_their_size_costs_nothing(double secondsPerCall)
    {
        var run = new ScheduleRun(1, 256, 1) { Sink = _ => (DeliveryResult.Applied, secondsPerCall) };
        run.Emit(Keys("s", 1000));
        run.Run(14 * secondsPerCall);
        Assert.Equal((0, 256), (run.Pending, run.Calls.Max(call => call.Effects)));
    }

    /// <summary>The endpoint serves its queue in order, and also works on requests that have timed out.</summary>
    [Theory]
    [Trait("Category", "Slow")]
    [InlineData(1, 0.25, 1)]
    [InlineData(1, 0.25, 20)]
    [InlineData(4, 0.25, 1)]
    [InlineData(4, 1, 20)]
    [InlineData(64, 0.25, 1)]
    [InlineData(64, 0.25, 20)]
    [InlineData(64, 1, 1)]
    [InlineData(4, 3, 1)]
    [InlineData(1, 1, 1)]
    [InlineData(1, 0.25, 1, 8)]
    [InlineData(64, 0.25, 1, 0, 100)]
    public void An_endpoint_is_kept_busy_without_timeouts(
        int workers, double seconds, int effectsPerKey, double pause = 0, int quickCall = 0)
    {
        const int Duration = 120;
        for (ulong seed = 1; seed <= 3; seed++)
        {
            (var random, double[] free) = (new Prng(seed), new double[workers]);
            var run = new ScheduleRun(seed, callsMax: 256) { Sink = _ => Success };
            Array.Fill(free, pause);
            int calls = 0;
            run.Sink = _ =>
            {
                if (++calls == quickCall)
                {
                    return Success;
                }

                ref double ends = ref free[Array.IndexOf(free, free.Min())];
                ends = double.Max(ends, run.Now.TotalSeconds) + (seconds * random.Between(80, 121) / 100);
                return (DeliveryResult.Applied, ends - run.Now.TotalSeconds);
            };
            int capacity = (int)(Duration * workers / seconds);
            run.Emit(Enumerable.Repeat(Keys("k", 500 + (capacity / effectsPerKey)), effectsPerKey).SelectMany(k => k));
            int emitted = run.Pending;
            run.Run(Duration);
            Assert.DoesNotContain(run.Calls, call => !call.IsApplied);
            Assert.InRange(emitted - run.Pending, 0.8 * capacity, emitted);
        }
    }

    [Theory]
    [InlineData(null, 100)]
    [InlineData(0, 1)]
    public void The_delay_after_a_batch_holds_the_sink_or_the_effect_that_it_names(int? failedIndex, int held)
    {
        var run = new ScheduleRun(1, 100, 1) { Sink = _ => Success };
        run.Emit(Keys("a", 200));
        run.Run(1);
        int calls = 0;
        var later = new DeliveryResult { RetryAfter = TimeSpan.FromSeconds(60), FailedIndex = failedIndex };
        run.Sink = _ => ++calls == 1 ? (later, 0.005) : Success;
        run.Emit(Keys("b", 100));
        run.Run(59);
        Assert.Equal(held, run.Pending);
        run.Run(5);
        Assert.Equal(0, run.Pending);
    }

    [Fact]
    public void A_seed_decides_every_call()
    {
        Assert.Equal(Calls(1), Calls(1));
        Assert.NotEqual(Calls(1), Calls(2));

        static double[] Calls(ulong seed)
        {
            var run = new ScheduleRun(seed) { Sink = _ => (default, 0.01) };
            run.Emit(Keys("e", 100));
            run.Run(20);
            return [.. run.Calls.Select(call => call.At)];
        }
    }

    [Theory]
    [InlineData(DeliveryStatus.Failed, 1, 16, 400)]
    [InlineData(DeliveryStatus.Unavailable, 1, 16, 400)]
    [InlineData(DeliveryStatus.Fenced, 1, 16, 400)]
    [InlineData(DeliveryStatus.Failed, 256, 1, 50)]
    [InlineData(DeliveryStatus.Unavailable, 256, 1, 50)]
    public void A_sink_that_fails_for_all_keys_gets_few_calls_and_catches_up_afterwards(
        DeliveryStatus status, int batchSize, int concurrency, int callsMax)
    {
        var run = new ScheduleRun(1, batchSize, concurrency) { Sink = _ => (new(status), 0.001) };
        run.Emit(Keys("e", 10_000));
        run.Run(10);
        Assert.InRange(run.Calls.Count, 10, callsMax);

        run.Sink = _ => Success;
        run.Run(20);
        Assert.Equal(0, run.Pending);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_key_that_is_new_or_was_healthy_does_not_wait_for_a_backlog_of_failing_ones(bool wasHealthy)
    {
        var run = new ScheduleRun(1) { Sink = batch => batch[0].Key == "h" ? Success : (default, 0.005) };
        run.Emit(wasHealthy ? ["h"] : []);
        run.Run(1);
        run.Emit(Keys("e", 5000));
        run.Run(2);

        run.Emit([.. Enumerable.Repeat("h", 50), .. Keys("f", wasHealthy ? 5000 : 0)]);
        run.Run(1);

        Assert.False(run.IsPending("h"));
    }

    [Fact]
    public void A_healthy_key_that_fails_once_is_retried_ahead_of_those_that_keep_failing()
    {
        int calls = 0;
        var run = new ScheduleRun(1) { Sink = batch => batch[0].Key == "h" && ++calls != 5 ? Success : (default, 0) };
        run.Emit(Keys("e", 2000));
        run.Run(300);
        run.Emit(Enumerable.Repeat("h", 10));
        run.Run(1);
        Assert.False(run.IsPending("h"));
    }

    [Fact]
    public void A_key_continues_at_once_after_a_discard_although_many_others_await_a_retry()
    {
        var run = new ScheduleRun(1, options: new() { MaxAttempts = 1 }) { Sink = _ => (default, 0.005) };
        run.Emit([.. Keys("e", 2000), "e1000"]);
        run.Run(600);

        run.Sink = batch => batch[0].Key == "e1000" ? Success : (default, 0.005);
        run.DiscardHead("e1000");
        run.Run(1);

        Assert.False(run.IsPending("e1000"));
    }

    [Theory]
    [InlineData(0.3)]
    [InlineData(4)]
    [InlineData(20)]
    public void Batches_shrink_to_fit_the_timeout_and_grow_again(double secondsEach)
    {
        var run = new ScheduleRun(1, 256, 1) { Sink = batch => (DeliveryResult.Applied, batch.Count * secondsEach) };
        run.Emit(Keys("s", 10_000));
        run.Run(900);
        Assert.InRange(10_000 - run.Pending, 0.7 * 900 / secondsEach, 10_000);

        run.Sink = _ => Success;
        run.Run(100);
        Assert.Equal((0, 256), (run.Pending, run.Calls.Where(call => call.IsApplied).Max(call => call.Effects)));
    }

    [Theory]
    [InlineData(DeliveryStatus.Unavailable)]
    [InlineData(DeliveryStatus.Fenced)]
    [InlineData(DeliveryStatus.Untrusted)]
    public void An_outage_parks_an_effect_only_while_others_succeed(DeliveryStatus status)
    {
        var run = new ScheduleRun(1) { Sink = _ => (new(status), 0.005) };
        run.Emit(["x", .. Enumerable.Repeat("a", 2000)]);
        run.Run(600);
        Assert.Empty(run.Parked);

        run.Sink = batch => (batch[0].Key == "a" ? DeliveryResult.Applied : new(status), 0.1);
        run.Run(200);
        Assert.Equal(["x"], run.Parked);
    }

    [Fact]
    public void Retries_back_off_with_jitter_and_honour_the_sinks_delay()
    {
        int calls = 0;
        var run = new ScheduleRun(1, options: new() { MaxRetryDelay = TimeSpan.FromMilliseconds(500) })
        {
            Sink = _ => (new() { RetryAfter = TimeSpan.FromSeconds(++calls == 5 ? 7 : 0) }, 0),
        };
        run.Emit("a");
        run.Run(30);

        double[] delays = [.. run.Calls.Zip(run.Calls.Skip(1), (call, next) => Math.Round(next.At - call.At, 6))];
        delays[4] -= 7;
        double[] longest = [0.1, 0.2, 0.4, 0.5, 0.5, 0.5, 0.5, 0.5, 0.5];
        Assert.Equal(longest.Length, delays.Length);
        Assert.All(delays.Zip(longest), pair => Assert.InRange(pair.First, 0.75 * pair.Second, pair.Second));
        Assert.NotEqual(delays[^1], delays[^2]);
        Assert.Equal(["a"], run.Parked);
    }

    private static IEnumerable<string> Keys(string prefix, int count) =>
        Enumerable.Range(0, count).Select(i => $"{prefix}{i}");

    private static (DeliveryResult, double) Answer(char destination, Prng random) => destination switch
    {
        'h' => (DeliveryResult.Applied, random.Between(1, 20) / 1000.0),
        's' => (DeliveryResult.Applied, random.Between(500, 2000) / 1000.0),
        't' => (DeliveryResult.Applied, double.PositiveInfinity),
        'e' => (new(DeliveryStatus.Failed), 0.002),
        _ => (new(DeliveryStatus.Unavailable), 0.002),
    };
}
