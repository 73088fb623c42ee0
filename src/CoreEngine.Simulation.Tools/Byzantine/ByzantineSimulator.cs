using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Simulation.Hosting;
using CoreEngine.Simulation.Scripting;

namespace CoreEngine.Simulation.Byzantine;

/// <summary>Runs a random HotStuff cluster under faults, heals it, and requires progress while the Byzantine faults
/// continue.</summary>
internal static class ByzantineSimulator
{
    /// <summary>Enough for several faulty leaders in a row at the longest timeout.</summary>
    private const long ProgressNs = 120 * ByzantineWorld.Second;

    internal static RunResult Run(SimulatorOptions options)
    {
        var random = new Prng(options.Seed);
        using var world = new ByzantineWorld(ByzantineOptions.Draw(random), options.Memory);
        (world.Trace.Writer, world.Trace.HashEvery) = (options.Writer, options.HashEvery);
        world.Trace.HashWriter = options.HashWriter;
        string? failure = null;
        try
        {
            Run(world, random, options.FaultsNs);
        }
        catch (ScenarioException violation)
        {
            failure = violation.Message;
        }
        catch (Exception error) when (error is SystemException or InvariantException or EngineOpenException)
        {
            failure = $"unhandled exception: {error}\nat event {world.Trace.Events}";
        }

        world.Count("simulated seconds", world.Now / ByzantineWorld.Second);
        world.Count("reconfigurations", (long)(world.History.Ring?.Epoch ?? 1) - 1);
        world.Count("volumes filled", world.Replicas.Count(static replica => replica.Disk.Overflows > 0));
        world.Count("runs with all volumes filled", world.Replicas.All(static each => each.Disk.Overflows > 0) ? 1 : 0);
        world.Count("dishonest frames received", world.Honest.Sum(static replica => replica.LiesReceived.Sum()));
        return new RunResult(options.Seed, failure, world.Trace.Hash, world.Trace.Events, world.Counts);
    }

    private static void Run(ByzantineWorld world, Prng random, long faultsNs)
    {
        var faults = new EnvironmentFaults(world, new Prng(random.Next()));
        var workload = new Workload(world, new Prng(random.Next()));
        world.Trace.Say(world.Now, 0, world.Options.ToString());
        world.StartAll();
        foreach (ByzantineReplica replica in world.Replicas.Except(world.Honest))
        {
            new Liar(world, replica, new Prng(random.Next())).Start();
        }

        faults.Start();
        workload.Start();
        world.RunFor(faultsNs);
        workload.IsStopped = true;
        faults.Heal();
        foreach (ByzantineReplica replica in world.Honest)
        {
            Require(world, replica, "a write", () => world.Clients.WriteAsync(replica), IsCommitted);
            Require(world, replica, "a read", () => world.Clients.ReadAsync(replica), read => read.Point.IsGranted);
            world.Signatures.CheckEvidence(replica);
        }

        // These need a quorum of the current signers, so they also show that every handover has completed.
        ByzantineReplica caller = random.Pick(world.Honest);
        RequireProof(world, caller);
        CheckOutcomeProof(world, caller);
        Require(world, caller, "a snapshot", () => SnapshotAsync(caller), static result => result.IsTaken);
        int length = world.History.Entries.Count;
        world.RunUntil(
            () => world.Honest.All(replica => replica.Machine.Entries.Count >= length || IsExempt(world, replica)),
            ProgressNs,
            "all honest members to apply every command");
        world.Count(HasQuorum(world) ? "runs with progress" : "runs in which corruption cost the quorum");
        world.RunFor(1);
    }

    private static bool IsCommitted(Receipt receipt) => receipt.Outcome == Outcome.Committed;

    /// <summary>The latest command must be provable from the initial keys. Each attempt writes another, in case
    /// this one has left the log.</summary>
    private static void RequireProof(ByzantineWorld world, ByzantineReplica replica)
    {
        Dictionary<ulong, ulong> requested = [];
        Task<ProofResult> ProveLatestAsync()
        {
            (ulong index, ulong value) = world.History.Entries[^1];
            requested[index] = value;
            _ = world.Clients.WriteAsync(replica);
            return replica.Group.GetLogExcerptAsync(new(1, 0, 0, index)).AsTask();
        }

        Require(world, replica, "a proof", ProveLatestAsync, result =>
        {
            if (!result.IsGranted)
            {
                return replica.Disk.Faults.IsHarmed;
            }

            bool isValid = result.Proof.TryVerifyInclusion(replica.Keys.Trusted, out var commit, out string? error)
                && requested.TryGetValue(commit.Index, out ulong value)
                && CommandEnvelope.ValueOf(commit.Command.Span) == value;
            world.Check(isValid, $"false proof: index {commit?.Index}: {error}");
            world.Count("proofs");
            return true;
        });
    }

    /// <summary>Restarts may have erased the latest command's outcome, but a proof of it must be true.</summary>
    private static void CheckOutcomeProof(ByzantineWorld world, ByzantineReplica replica)
    {
        var at = new LineCoordinate(1, 0, 0, world.History.Entries is [.., var latest] ? latest.Index : 1);
        long position = world.History.Entries.Count - 1;
        Require(world, replica, "an outcome", () => replica.Group.GetOutcomeProofAsync(at).AsTask(), result =>
        {
            if (result is { IsGranted: true, Proof: { } proof })
            {
                bool isValid = proof.TryVerify(replica.Keys.Trusted, out VerifiedCommit? commit, out string? error)
                    && commit.Outcome!.Reply.Span.SequenceEqual(BitConverter.GetBytes(position));
                world.Check(isValid, $"false proof: the reply at index {at.Index} is not {position}: {error}");
                world.Count("outcome proofs");
            }

            return true;
        });
    }

    private static Task<SnapshotResult> SnapshotAsync(ByzantineReplica replica)
    {
        var done = new TaskCompletionSource<SnapshotResult>();
        replica.Group.Runtime.Snapshots.Request(done);
        replica.Wake();
        return done.Task;
    }

    /// <summary>Repeats a call until it succeeds.</summary>
    private static void Require<T>(
        ByzantineWorld world, ByzantineReplica replica, string name, Func<Task<T>> call, Func<T, bool> isSuccess)
    {
        List<Task<T>> calls = [];
        long end = world.Now + ProgressNs;
        while (!IsExempt(world, replica) && !calls.Exists(each => each.IsCompleted && isSuccess(each.Result)))
        {
            Task<T>? last = calls.FindLast(static each => each.IsCompleted);
            world.Check(world.Now < end, $"progress: {name} on replica {replica.Id}: {last?.Result?.ToString()}");
            if (replica.IsHealthy)
            {
                calls.Add(call());
            }

            world.RunFor((calls.Count == 1 ? 20 : 500) * ByzantineWorld.Millisecond);
        }
    }

    private static bool IsExempt(ByzantineWorld world, ByzantineReplica replica) =>
        !IsIntactMember(world, replica) || !HasQuorum(world);

    private static bool HasQuorum(ByzantineWorld world) =>
        world.Honest.Count(replica => IsIntactMember(world, replica)) >= world.History.Ring!.Quorum;

    /// <summary>A member counts as faulty if corruption has kept it from starting or from voting.</summary>
    private static bool IsIntactMember(ByzantineWorld world, ByzantineReplica replica) =>
        world.History.Ring!.IndexOf(replica.Id) >= 0
        && (!replica.Disk.Faults.IsHarmed || (replica.IsRunning && replica.Status.IsVoting));
}
