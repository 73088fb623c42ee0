using System;
using System.IO;
using System.IO.Pipelines;
using System.Threading.Tasks;
using CoreEngine.Cli.KeyValue;
using CoreEngine.Cli.Server;
using CoreEngine.Cli.Tests.Server;
using CoreEngine.Recipes.Locks;
using Xunit;

namespace CoreEngine.Cli.Tests.Locking;

public sealed class LockServerTests
{
    [Fact]
    public async Task CE_LOCK_queues_refuses_and_hands_over_across_connections()
    {
        await using ServedReplica replica = await ServedReplica.StartAsync();
        using RespWire first = replica.Connect();
        using RespWire second = replica.Connect();
        string id = Call(first, "OPEN 7 3600000")[1..];
        string token = Call(first, $"ACQUIRE {id} 7 1 a 1")[1..];
        (string Command, string Reply)[] steps =
        [
            ($"acquire {id} 7 1 a 1", $":{token}"), ($"TRY {id} 7 2 a 1", "+BUSY"),
            ($"TRY {id} 7 2 a 1", "-SUPERSEDED"), ($"ACQUIRE {id} 7 3 a 2", "-COUNTMISMATCH"),
            ($"ACQUIRE {id} 7 4 a 1", "+QUEUED"), ($"WAIT {id} 7 5", "-UNKNOWN"), ($"RENEW {id} 7", ":0"),
            ($"RELEASE {id} 8 1", "-FOREIGNTOKEN"), ($"VERIFY a {token}", ":0"), ($"VERIFY b {token}", "-FOREIGNTOKEN"),
            ("OPEN 7 999", "-ERR"), ("RENEW -1 7", "-ERR"), ($"EXPIRE {id} 7 0", "-ERR"),
            ($"TRY {id} 7 9 {new string('n', 257)} 1", "-ERR"), ($"TRY {id} 7 9 \u00ff 1", "-ERR"),
            ($"TRY {id} 7 9 a 4294967297", "-ERR"), ($"TRY {id} 7 0 a 1", "-ERR"), ($"RELEASE {id} 7 1", ":0"),
            ($"VERIFY a {token}", "-STALETOKEN"), ($"WAIT {id} 7 4", ":"), ($"CLOSE {id} 7", ":0"),
            ($"RENEW {id} 7", "-NOSESSION"),
        ];

        Assert.All(steps, step => Assert.StartsWith(step.Reply, Call(second, step.Command), StringComparison.Ordinal));
        Assert.Equal(":0", first.Call("DBSIZE"));
    }

    [Fact]
    public async Task CE_LOCK_neither_grants_nor_renews_for_a_lease_after_a_restore()
    {
        using var backup = new MemoryStream();
        await using ServedReplica old = await ServedReplica.StartAsync();
        using RespWire before = old.Connect();
        string id = Call(before, "OPEN 7 3600000")[1..];
        _ = await old.State.Engine.Host.BackupAsync(backup);
        backup.Position = 0;

        await using ServedReplica restored = await ServedReplica.StartAsync(backup: backup);
        _ = await restored.State.Group.WaitForLeadershipAsync();
        using RespWire after = restored.Connect();
        Assert.All(
            ["OPEN 8 1000", $"RENEW {id} 7", $"TRY {id} 7 1 a 1"],
            words => Assert.StartsWith("-UNKNOWN After a restore", Call(after, words), StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_snapshot_carries_the_locks_and_is_unchanged_without_them()
    {
        var machine = new KeyValueMachine(new KeyValueStoreOptions());
        var restored = new KeyValueMachine(new KeyValueStoreOptions());
        byte[] unused = await CaptureAsync(machine);
        Assert.Equal((24, machine.Store.Digest), (unused.Length, machine.StateDigest));
        machine.Locks.Apply(new LockCommand(LockOperation.Open, default, 1000), 1, 0);
        for (ulong request = 1; request < 5000; request++)
        {
            machine.Locks.Apply(new LockCommand(LockOperation.Acquire, new(1, 0), request, "a", 9), 1 + request, 0);
        }

        await restored.RestoreAsync(PipeReader.Create(new MemoryStream(await CaptureAsync(machine))), default);
        Assert.Equal((4999, machine.StateDigest), (restored.Locks.Requests, restored.StateDigest));
        Assert.NotEqual(restored.Store.Digest, restored.StateDigest);

        await restored.RestoreAsync(PipeReader.Create(new MemoryStream(unused)), default);
        Assert.True(restored.Locks.IsUnused);
    }

    private static string Call(RespWire wire, string words) => wire.Call(["CE.LOCK", .. words.Split(' ')]);

    private static async Task<byte[]> CaptureAsync(KeyValueMachine machine)
    {
        using var bytes = new MemoryStream();
        using var snapshot = (KeyValueSnapshot)machine.Capture()!;
        await snapshot.WriteAsync(PipeWriter.Create(bytes), default);
        return bytes.ToArray();
    }
}
