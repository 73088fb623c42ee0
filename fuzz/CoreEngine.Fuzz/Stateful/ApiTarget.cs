using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Simulation;

namespace CoreEngine.Fuzz.Stateful;

/// <summary>One step of an input: a public API call or a fault.</summary>
internal enum ApiStep
{
    Propose,
    ProposeWithKey,
    OpenSession,
    ResumeSession,
    ProposeInSession,
    Repeat,
    Resolve,
    CloseSession,
    Read,
    Snapshot,
    Transfer,
    ChangeMembers,
    ChangeDocument,
    ReadDocument,
    Restart,
    Partition,
}

/// <summary>
/// Calls the public API of a fresh cluster. Calls may reject their arguments, but no group may stop, and after a power
/// loss every committed command must have been applied once and no refused one at all.
/// </summary>
/// <remarks>A step is four bytes. The first holds the <see cref="ApiStep"/> in its low half, and in its high half the
/// replica and the mode: wait for the result, do not wait, or burst. Three <see cref="Operand"/> bytes follow.
/// </remarks>
internal sealed class ApiTarget(FuzzCluster cluster)
{
    private const int StepBytes = 4;
    private const int StepsMax = 64;
    private const int BurstSteps = 16;
    private const int FirstUnawaitedMode = 9;
    private const int FirstBurstMode = 12;

    private readonly GroupCalls _group = new(cluster);
    private readonly List<Task> _calls = [];

    internal static Target Target { get; } = new("api", Run,
    [
        [.. Step(ApiStep.Propose, 8, 2), .. Step(ApiStep.ProposeWithKey, 1, 50), .. Step(ApiStep.Read)],
        [
            .. Step(ApiStep.OpenSession, 100), .. Step(ApiStep.ProposeInSession), .. Step(ApiStep.ResumeSession, 2),
            .. Step(ApiStep.ProposeInSession), .. Step(ApiStep.Repeat, 1), .. Step(ApiStep.Resolve, 1),
            .. Step(ApiStep.Snapshot), .. Step(ApiStep.CloseSession),
        ],
        [.. Step(ApiStep.Transfer, 2, 10), .. Step(ApiStep.ChangeMembers, 3, 0, 2), .. Step(ApiStep.Restart)],
        [.. Step(ApiStep.Partition, 1, 9), .. Step(ApiStep.ChangeDocument, 0, 1, 5), .. Step(ApiStep.ReadDocument)],
    ])
    {
        IsStateful = true,
        InputBytesMax = 32 * StepBytes,
    };

    private static byte[] Step(ApiStep step, byte a = 0, byte b = 0, byte c = 0) => [(byte)step, a, b, c];

    private static bool Run(ReadOnlySpan<byte> input)
    {
        using var cluster = new FuzzCluster();
        Invariant.Holds(cluster.RunUntil(() => cluster.IsReady, timeoutMs: 10_000));
        var run = new ApiTarget(cluster);
        foreach (byte[] step in input.ToArray().Chunk(StepBytes).SelectMany(Expand).Take(StepsMax))
        {
            run.Execute(step);
        }

        run.Verify();
        return run._calls.Count > 0;
    }

    /// <summary>A burst becomes pseudorandom calls of four adjacent kinds, seeded by its bytes.</summary>
    /// <remarks>Starting a cluster costs far more than a call, so one mutation should try many arguments.</remarks>
    private static IEnumerable<byte[]> Expand(byte[] step)
    {
        if (step.Length < StepBytes || step[0] / 16 < FirstBurstMode)
        {
            return step.Length < StepBytes ? [] : [step];
        }

        var random = new Prng(BitConverter.ToUInt32(step));
        return Enumerable.Range(0, BurstSteps).Select(_ =>
        {
            byte[] call = BitConverter.GetBytes(random.Next());
            long kind = ((step[0] % 16) + random.Between(0, 4)) % (int)ApiStep.Restart;
            call[0] = (byte)((random.Between(0, FirstBurstMode) * 16) + kind);
            return call;
        });
    }

    /// <summary>A failed bounds check on a span throws the same type, but names no parameter.</summary>
    private static bool IsRejection(Exception error) =>
        error is ArgumentException and not ArgumentOutOfRangeException { ParamName: null };

    private void Execute(ReadOnlySpan<byte> step)
    {
        (int mode, int kind) = int.DivRem(step[0], 16);
        Task call;
        try
        {
            call = Start((ApiStep)kind, cluster.Replicas[mode % 3], new(step[1]), new(step[2]), new(step[3]));
        }
        catch (ArgumentException error) when (IsRejection(error))
        {
            return;
        }

        _calls.Add(call);
        _ = cluster.RunUntil(() => mode >= FirstUnawaitedMode || call.IsCompleted);
        ThrowIfFailed();
    }

    private Task Start(ApiStep step, SimulatedReplica replica, Operand a, Operand b, Operand c)
    {
        switch (step)
        {
            case ApiStep.ChangeDocument:
                return DocumentCalls.ChangeAsync(replica.Document!.Document!, a, b, c);
            case ApiStep.ReadDocument:
                return DocumentCalls.ReadAsync(replica.Document!.Document!, a, b, c);
            case ApiStep.Restart:
                _group.Forget(replica.Group);
                replica.PowerCut();
                replica.Start();
                _ = cluster.RunUntil(() => replica.Document!.Document is not null);
                return Task.CompletedTask;
            case ApiStep.Partition:
                cluster.World.Network.Heal();
                if (a.Bit(0))
                {
                    cluster.World.Network.Isolate(replica.Id);
                }

                cluster.RunFor(b.Code * 2);
                return Task.CompletedTask;
            default:
                return _group.StartAsync(step, replica.Group, a, b, c);
        }
    }

    private void Verify()
    {
        World world = cluster.World;
        world.Network.Heal();
        cluster.RunFor(30);
        ThrowIfFailed();
        world.PowerCutAll();
        world.StartAll();
        bool hasRecovered = cluster.RunUntil(
            () => world.Leader?.Group.Frontiers is { Applied: > 0 } at && at.Applied == at.Appended, timeoutMs: 20_000);
        ThrowIfFailed();
        if (!hasRecovered)
        {
            throw new InvariantException($"no leader after a restart\n{world.Describe()}");
        }

        _group.Verify(world.Leader!.Machine);
    }

    private void ThrowIfFailed()
    {
        if (cluster.Faults.FirstOrDefault() is { } fault)
        {
            throw new InvariantException(fault.Reason, fault.Cause!);
        }

        _calls.ForEach(static call => call.Exception?.Handle(IsRejection));
    }
}
