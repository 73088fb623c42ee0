// Goal: no number in a frame makes a shard throw. Method: a simulated workload runs until it sends a frame of the given
// type; the receiver gets that frame with one word replaced by an extreme value. Each word is tried in a fresh world.

using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using CoreEngine.IO.Transport;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Scenarios;
using Xunit;

namespace CoreEngine.Simulation.Tests.Scenarios;

public sealed class PeerNumberTests
{
    private const int HeaderWords = 3;
    private const int BodyBytesMax = 72;

    public static TheoryData<string> Types { get; } =
    [
        "FoundRequest", "FoundReply", "PreVoteRequest", "PreVoteReply", "VoteRequest", "VoteReply", "AppendEntries",
        "AppendReply", "NodeBeat", "Forward", "ForwardAnswer", "ForwardReturn", "ReadIndexRequest", "ReadIndexReply",
        "MemberRequest", "MemberReply", "DigestNotice", "Transfer", "TimeoutNow", "InstallSnapshot", "InstallReply",
        "Quiesce",
    ];

    [Theory]
    [Trait("Category", "Slow")]
    [MemberData(nameof(Types))]
    public void Extreme_values_do_not_stop_the_shard(string type)
    {
        List<string> failures = [];
        for (int word = 0, words = 1; word < words; word++)
        {
            foreach (ulong value in new[] { ulong.MaxValue, (ulong)long.MaxValue })
            {
                using var script = new Script(
                    SnapshotScenarios.Small(1) with { DigestEvery = 2, QuiesceAfterMs = 300 });
                (FrameHeader header, byte[] body) = RunUntil(script, Enum.Parse<MessageType>(type));
                words = HeaderWords + (int.Min(body.Length, BodyBytesMax) / sizeof(ulong));
                script.World.Network.Inject(Replace(header, body, word, value), body);
                if (Record.Exception(() => TurnAlone(script, header.To)) is { } error)
                {
                    failures.Add($"word {word} = {value:x}: {error}");
                }
            }
        }

        Assert.True(failures.Count == 0, string.Join('\n', failures));
    }

    /// <summary>Bypasses the world, whose monitors rightly object to forged frames.</summary>
    private static void TurnAlone(Script script, uint replica)
    {
        script.Free();
        foreach (long ms in new long[] { 0, 1, 100, 1000, 2000 })
        {
            _ = script[replica].Loop!.Turn(script.World.Now + (ms * Script.Millisecond), script.World.Wall);
        }
    }

    private static FrameHeader Replace(FrameHeader header, byte[] body, int word, ulong value)
    {
        if (word >= HeaderWords)
        {
            BinaryPrimitives.WriteUInt64LittleEndian(body.AsSpan((word - HeaderWords) * sizeof(ulong)), value);
        }

        return word switch
        {
            0 => header with { Term = value },
            1 => header with { Sequence = value },
            2 => header with { Correlation = value },
            _ => header,
        };
    }

    private static (FrameHeader Header, byte[] Body) RunUntil(Script script, MessageType type)
    {
        List<SimulatedFrame> held = script.World.Network.Held;
        _ = script.Rule((in header, _) => Frames.Is(header, type) ? FrameFate.Hold : FrameFate.Pass);
        foreach (Func<bool> isDone in Workload(script))
        {
            script.Until(() => held.Count > 0 || isDone(), $"a frame of type {type}");
            if (held.Count > 0)
            {
                break;
            }
        }

        return (held[0].Header, held[0].Body.ToArray());
    }

    /// <summary>Starts each step and yields the condition that ends it.</summary>
    private static IEnumerable<Func<bool>> Workload(Script script)
    {
        World world = script.World;
        world.StartAll();
        script.OnlyCandidate(1);
        yield return () => script[2].Status.Frontiers.Applied > 0;
        script[3].Kill();
        yield return Done(script[2].ProposeAsync(world.NextValue(), Durability.Memory));
        yield return Done(script[2].ProposeAsync(world.NextValue()));
        yield return Done(script[2].CountAsync());
        yield return Done(script[2].ChangeAsync(new MembershipChange { Set = [new Member { Replica = 2 }] }));
        _ = SnapshotScenarios.Snapshot(script, 1);
        script[3].Start();
        yield return () => script[3].Status.Frontiers.Applied == script[1].Core.LastIndex;
        script.OnlyCandidate(2);
        _ = script[2].TransferAsync(2, Script.Second);
        yield return () => script[1].Core.Transfer.IsHolding;
        _ = script[3].ProposeAsync(world.NextValue());
        yield return static () => false;
    }

    private static Func<bool> Done(System.Threading.Tasks.Task call) => () => call.IsCompleted;
}
