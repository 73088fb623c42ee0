using System;
using System.Buffers;
using System.IO;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Recipes.Locks;
using CoreEngine.Simulation;
using Xunit;

namespace CoreEngine.Recipes.Tests.Locks;

public sealed class LockTableTests
{
    private const string GoldenCommand = "01" + "05" + "01" + "0700000000000000" + "02" + "0161" + "03";
    private const string GoldenSnapshot = "01" + "01" + "01" + "01" + "0700000000000000" + "E807" + "01" + "02"
        + "02" + "01" + "01" + "0161" + "01" + "02" + "01" + "01" + "02" + "0161" + "01" + "03" + "00";

    private readonly LockTable _table = new();
    private ulong _index;

    [Fact]
    public void Commands_replies_and_snapshots_have_a_fixed_encoding()
    {
        SessionKey key = Open();
        Assert.Equal(GoldenCommand, Convert.ToHexString(Encode(new(LockOperation.Acquire, key, 2, "a", 3))));
        byte[] reply = new byte[LockReply.Bytes];
        Acquire(key, 1).Write(reply);
        Assert.Equal("010100000000000000", Convert.ToHexString(reply));
        Acquire(key, 2);
        Apply(new(LockOperation.Renew, key));
        Assert.Equal(GoldenSnapshot, Convert.ToHexString(_table.Capture().Span));
    }

    [Fact]
    public void Malformed_commands_change_nothing_and_malformed_snapshots_are_refused()
    {
        byte[] command = Convert.FromHexString(GoldenCommand);
        byte[] snapshot = Convert.FromHexString(GoldenSnapshot);
        byte[][] malformed =
        [
            .. Enumerable.Range(0, command.Length).Select(length => command[..length]), [.. command, 0],
            [2, .. command[1..]], [1, 9, .. command[2..]], [.. command[..^1], 0],
            Encode(new(LockOperation.Open, default, 999)), Encode(new(LockOperation.Open, default, ulong.MaxValue)),
            Encode(new(LockOperation.Acquire, default, 1, new string('é', 129), 1)),
        ];

        Assert.All(malformed, bytes => Assert.Equal(LockStatus.Malformed, _table.Apply(bytes, 1, 1).Status));
        Assert.Equal(0UL, _table.Digest);
        Assert.All(
            Enumerable.Range(0, snapshot.Length),
            length => Assert.Throws<InvalidDataException>(() => _table.Restore(snapshot.AsSpan(0, length))));
    }

    [Fact]
    public void The_release_version_changes_only_with_the_sessions_releases_and_with_a_restore()
    {
        (SessionKey key, SessionKey other) = (Open(), Open());
        Acquire(key, 1);
        long held = _table.ReleaseVersion(key);
        Apply(new(LockOperation.Renew, key));
        Acquire(other, 1, "b");
        Apply(new(LockOperation.Release, other, 1));
        Assert.Equal(held, _table.ReleaseVersion(key));

        Apply(new(LockOperation.Release, key, 1));
        long released = _table.ReleaseVersion(key);
        _table.Restore(_table.Capture().Span);
        Assert.Distinct([held, released, _table.ReleaseVersion(key)]);
    }

    [Fact]
    public void A_late_copy_of_a_request_acquires_nothing()
    {
        (SessionKey key, SessionKey other) = (Open(), Open());
        LockReply granted = Acquire(key, 1);
        Assert.Equal(granted, Acquire(key, 1));
        Assert.Equal(LockStatus.Superseded, Acquire(key, 1, "another name").Status);
        Assert.Equal(LockStatus.Busy, Apply(new(LockOperation.TryAcquire, other, 1, "a", 1)).Status);
        Apply(new(LockOperation.Release, key, 1));
        Apply(new(LockOperation.Release, key, 2));

        Assert.Equal(LockStatus.Superseded, Acquire(key, 1).Status);
        Assert.Equal(LockStatus.Superseded, Acquire(key, 2).Status);
        Assert.Equal(LockStatus.Superseded, Apply(new(LockOperation.TryAcquire, other, 1, "a", 1)).Status);
        Assert.Equal(0, _table.Requests);
    }

    [Fact]
    public void A_foreign_session_key_can_neither_release_nor_renew()
    {
        SessionKey key = Open();
        Acquire(key, 1);
        ulong digest = _table.Digest;

        Assert.All(
            [LockOperation.Release, LockOperation.Renew, LockOperation.Close, LockOperation.Expire],
            kind => Assert.Equal(LockStatus.ForeignToken, Apply(new(kind, key with { Nonce = 8 }, 1)).Status));
        Assert.Equal(digest, _table.Digest);
    }

    [Fact]
    public void Tokens_rise_whatever_the_stamps_and_also_after_an_old_backup_is_restored()
    {
        SessionKey key = Open();
        ReadOnlyMemory<byte> backup = _table.Capture();
        long first = _table.Apply(new LockCommand(LockOperation.Acquire, key, 1, "a", 9), 2, 5 << 16).Value;
        long second = _table.Apply(new LockCommand(LockOperation.Acquire, key, 2, "a", 9), 3, 0).Value;
        _table.Restore(backup.Span);
        long third = _table.Apply(new LockCommand(LockOperation.Acquire, key, 1, "a", 9), 2, 6 << 16).Value;

        Assert.Equal((5000, 5001, 6000), (first, second, third));
    }

    [Fact]
    public void Sessions_and_requests_are_bounded()
    {
        SessionKey[] keys = [.. Enumerable.Range(0, LockLimits.SessionsMax).Select(_ => Open())];
        Assert.Equal(LockStatus.LimitReached, Apply(new(LockOperation.Open, default, 1000)).Status);
        Assert.All(Enumerable.Range(1, LockLimits.RequestsMax), id => Acquire(keys[0], (ulong)id));
        Assert.Equal(LockStatus.LimitReached, Acquire(keys[1], 1, "b").Status);

        Array.ForEach(keys, key => Apply(new(LockOperation.Close, key)));

        Assert.Equal("01010000", Convert.ToHexString(_table.Capture().Span));
    }

    [Fact]
    public void A_restored_table_continues_like_the_original()
    {
        var random = new Prng(1);
        var copy = new LockTable();
        int mostRequests = 0;
        for (_index = 1; _index < 800; _index++)
        {
            SessionKey[] keys = [default, .. _table.Sessions.Select(static session => session.Key).Take(4)];
            LockCommand command = RandomCommand(random, keys[(int)random.Between(0, keys.Length)], _index / 8);
            copy.Restore(_table.Capture().Span);
            Assert.Equal(_table.Apply(Encode(command), _index, 0), copy.Apply(Encode(command), _index, 0));
            Assert.Equal(_table.Digest, copy.Digest);
            Assert.Null(FindViolation(_table));
            mostRequests = int.Max(mostRequests, _table.Requests);
        }

        Assert.True(mostRequests > 10, $"{mostRequests}");
    }

    [Fact]
    public void Replicas_agree_under_simulated_faults()
    {
        SimulationReport report = new MachineSimulation<LockStateMachine>
        {
            Machine = static () => new LockStateMachine(),
            Command = static random =>
                Encode(RandomCommand(random, new((ulong)random.Between(1, 40), 7), (ulong)random.Between(0, 40))),
            Invariant = static machine => FindViolation(((ILockHost)machine).Locks),
            Seeds = 1,
            Faults = TimeSpan.FromSeconds(3),
        }.Run();

        Assert.True(report.IsSound, report.ToString());
    }

    private static LockCommand RandomCommand(Prng random, SessionKey key, ulong request) => random.Between(0, 60) switch
    {
        < 10 => new(LockOperation.Open, new(0, 7), 1000),
        < 15 => new(LockOperation.Renew, key),
        < 17 => new(LockOperation.Expire, key, (ulong)random.Between(0, 3)),
        < 18 => new(LockOperation.Close, key),
        < 30 => new(LockOperation.Release, key, request - ulong.Min(request, (ulong)random.Between(0, 8))),
        < 33 => new(LockOperation.TryAcquire, key, request, "a", 1),
        _ => new(LockOperation.Acquire, key, request, $"{random.Between(0, 2)}", (int)random.Between(1, 3)),
    };

    private static string? FindViolation(LockTable table) => table.Sessions
        .SelectMany(static session => session.Requests.Values)
        .GroupBy(static request => request.Semaphore.Name)
        .FirstOrDefault(static all => !all.OrderBy(static request => request.Index)
            .Select(static (request, i) => (request.Token != 0) == (i < request.Semaphore.Count))
            .All(static isRight => isRight))
        ?.Key;

    private static byte[] Encode(LockCommand command)
    {
        var writer = new ArrayBufferWriter<byte>();
        command.Write(writer);
        return writer.WrittenSpan.ToArray();
    }

    private LockReply Apply(LockCommand command) => _table.Apply(Encode(command), ++_index, 0);

    private SessionKey Open() => new((ulong)Apply(new(LockOperation.Open, new(0, 7), 1000)).Value, 7);

    private LockReply Acquire(SessionKey key, ulong request, string name = "a") =>
        Apply(new(LockOperation.Acquire, key, request, name, 1));
}
