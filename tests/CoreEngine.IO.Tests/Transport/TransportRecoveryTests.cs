using System;
using System.Collections.Generic;
using System.Linq;
using System.Net;
using System.Net.Sockets;
using System.Threading;
using CoreEngine.IO.Transport;
using Xunit;

namespace CoreEngine.IO.Tests.Transport;

/// <summary>The transport outlasts lost packets and exhausted resources, and does not flood the log.</summary>
public sealed class TransportRecoveryTests
{
    [Fact]
    [Trait("Category", "Slow")]
    public void An_unanswered_connection_attempt_times_out()
    {
        using var listener = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        listener.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        listener.Listen();
        RawPeer.DropAllPackets(listener);
        using var rig = new TransportRig(1, 101, null, new TransportPeer(2, (IPEndPoint)listener.LocalEndPoint!));
        rig.Until(() => rig.Counters.DialsFailed > 0, "a failed attempt");
    }

    [Theory]
    [InlineData("coreengine-link-")]
    [InlineData("coreengine-accepted-")]
    [InlineData("coreengine-send-")]
    public void A_link_comes_up_after_threads_could_not_be_started(string name)
    {
        int failuresLeft = 4;
        TransportOptions Failing(TransportOptions options) => options with
        {
            StartThread = thread =>
            {
                if (thread.Name!.StartsWith(name, StringComparison.Ordinal)
                    && Interlocked.Decrement(ref failuresLeft) >= 0)
                {
                    throw new InsufficientMemoryException();
                }

                thread.Start();
            },
        };
        using var two = new TransportRig(2, 202, Failing, TransportRig.Silent(1));
        using var one = new TransportRig(1, 101, Failing, new TransportPeer(2, two.Endpoint));
        one.Until(
            () =>
            {
                two.TakeEvents();
                _ = Volatile.Read(ref failuresLeft) < 0 && one.TrySend(2, Lane.Control, 1, [7]);
                one.Transport.Flush();
                return two.Transport.TryReceive(out _, out _);
            },
            "a frame");
    }

    [Fact]
    public void A_dialer_survives_an_unexpected_exception()
    {
        int failuresLeft = 4;
        bool Admits(uint replica, ulong incarnation) =>
            Interlocked.Decrement(ref failuresLeft) < 0 ? true : throw new InvalidOperationException("injected");
        using var two = new TransportRig(2, 202, null, TransportRig.Silent(1));
        using var one = new TransportRig(
            1, 101, options => options with { Admits = Admits }, new TransportPeer(2, two.Endpoint));
        one.UntilUp(2);
        Assert.Contains(one.Lines, static line => line.Contains("injected", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("", 0, 0)]
    [InlineData("GET /health HTTP/1.1\r\n\r\n", 1, 2 * LogThrottle.Burst)]
    public void Health_probes_are_all_counted_but_few_are_logged(string request, int minLines, int maxLines)
    {
        using var rig = new TransportRig(2, 202, null, TransportRig.Silent(1));
        for (int probes = 1; probes <= 50; probes++)
        {
            using (var probe = new RawPeer(rig.Endpoint))
            {
                probe.Send(System.Text.Encoding.ASCII.GetBytes(request));
            }

            rig.Until(() => rig.Counters.RefusedHellosInAll == probes, "the probe is counted");
        }

        Assert.InRange(rig.Lines.Count, minLines, maxLines);
    }

    [Fact]
    public void The_throttle_keeps_kinds_apart_and_reports_what_it_dropped()
    {
        List<string> lines = [];
        var time = new ManualTime();
        var throttle = new LogThrottle((_, line) => lines.Add(line), time);
        for (int i = 0; i < LogThrottle.Burst + 7; i++)
        {
            throttle.Write(LogEvent.ConnectionRejected, "a", "a");
        }

        throttle.Write(LogEvent.ConnectionRejected, "b", "b");
        time.Seconds = 60;
        throttle.Write(LogEvent.ConnectionRejected, "a", "a");
        throttle.Write(LogEvent.ConnectionRejected, "a", "a");
        Assert.Equal(["b", "a (7 similar messages were suppressed)"], lines.Skip(LogThrottle.Burst));
    }

    private sealed class ManualTime : TimeProvider
    {
        public override long TimestampFrequency => 1;

        internal long Seconds { get; set; }

        public override long GetTimestamp() => Seconds;
    }
}
