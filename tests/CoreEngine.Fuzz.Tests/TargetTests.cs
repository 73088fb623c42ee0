// Goal: every target passes its saved inputs, and the harness detects failures. Method: replay without the fuzzer.
using System;
using System.Buffers;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Text;
using System.Threading;
using CoreEngine.Fuzz.Stateful;
using CoreEngine.Fuzz.Targets;
using Xunit;

namespace CoreEngine.Fuzz.Tests;

public sealed class TargetTests
{
    public static TheoryData<string> Names => [.. AllTargets.List.Select(static target => target.Name)];

    [Theory]
    [MemberData(nameof(Names))]
    public void A_target_passes_its_corpus(string name)
    {
        Target target = AllTargets.List.Single(one => one.Name == name);
        List<byte[]> inputs = [[], .. new Corpus(Path.Combine(SourceTree.Root, "fuzz", "corpus")).Read(target)];
        bool[] verdicts = [.. inputs.Select(input => IsAccepted(target, input))];
        target.Reset?.Invoke();

        Assert.Contains(true, verdicts);
        if (!target.IsStateful)
        {
            Assert.Equal(verdicts, inputs.Select(input => IsAccepted(target, input)));
        }
    }

    [Theory]
    [InlineData("threw")]
    [InlineData("allocated")]
    public void An_unchecked_length_is_reported_and_minimized(string kind)
    {
        Decoder decoder = kind == "threw"
            ? static bytes => bytes.Length > 4 && bytes.Slice(1, bytes[0]).Length > 0
            : static bytes => bytes.Length > 4 && new byte[bytes[3] << 20].Length > 0;
        var target = new Target("faulty", decoder, []);
        byte[] input = [.. Enumerable.Repeat((byte)30, 20)];

        Finding finding = new Finding(Trial.Run(target, input, out _)!, input).Minimize(target, CancellationToken.None);

        Assert.StartsWith(kind, finding.Failure, StringComparison.Ordinal);
        Assert.Equal(5, finding.Input.Length);
    }

    [Fact]
    public void A_bug_behind_a_checksum_is_reached()
    {
        var target = new Target("faulty", static bytes => bytes[0] == 7 && bytes[1] == 0, []);

        Assert.Null(Trial.Run(target, [0], out _));
        Assert.NotNull(Trial.Run(target with { Seal = static bytes => bytes[0] = 7 }, [0], out _));
    }

    [Theory]
    [InlineData("ce.admin add 2 address\n")]
    [InlineData("CE.Admin \"\\x41dd\" 2 address\n")]
    public void The_server_target_sends_no_peer_addresses(string command)
    {
        var request = new ArrayBufferWriter<byte>();

        Assert.Equal(1, ServerTarget.Encode(Encoding.ASCII.GetBytes(command + "ping\n"), 1, request));
        Assert.Equal("*1\r\n$4\r\nping\r\n", Encoding.ASCII.GetString(request.WrittenSpan));
    }

    [Fact]
    public void The_peer_workload_exercises_the_protocol()
    {
        HashSet<string> expected =
        [
            "FoundReply", "PreVoteReply", "VoteReply", "AppendReply", "NodeBeat", "ForwardAnswer", "ReadIndexReply",
            "MemberReply", "DigestNotice", "TimeoutNow", "InstallReply", "Quiesce", "Document", "Intent",
        ];

        Assert.Empty(expected.Except(PeerTarget.SentTypeNames));
    }

    [Fact]
    public void The_HotStuff_workload_exercises_sync_snapshots_and_failover()
    {
        HashSet<string> expected =
            ["HotStuffVote", "HotStuffTimeout", "HotStuffReadAnswer", "HotStuffSyncReply", "SnapshotChunk"];

        Assert.Empty(expected.Except(HotStuffPeerTarget.SentTypeNames));
    }

    private static bool IsAccepted(Target target, byte[] input)
    {
        string? failure = Trial.Run(target, input, out bool isAccepted);
        Assert.True(failure is null, $"{Convert.ToBase64String(input)}: {failure}");
        return isAccepted;
    }
}
