using System;
using CoreEngine.Model;
using CoreEngine.Protocol.Sessions;
using CoreEngine.Protocol.Wire;
using Xunit;

namespace CoreEngine.Protocol.Tests.Sessions;

/// <summary>The session table among members that may be malicious, also after it was restored.</summary>
public sealed class SignedSessionTests
{
    private SessionTable _table = new();
    private ulong _index;
    private ulong _ms = 1_000_000;

    [Fact]
    public void Bft_T8_A_command_with_the_same_CRC_is_not_a_retry()
    {
        EntryIdentity[] identities = [EntryIdentity.OfSession(Open(1, 0).Session, 1), EntryIdentity.OfKey(1, 1, 60, 0)];
        foreach (EntryIdentity identity in identities)
        {
            Assert.Equal(SessionVerdict.Fresh, Take(4, identity, "forged"u8).Verdict);
            Restore();
            Assert.Equal(SessionVerdict.Differs, Take(1, identity, "honest"u8).Verdict);
            Assert.Equal(SessionVerdict.Repeat, Take(1, identity, "forged"u8).Verdict);
        }
    }

    [Fact]
    public void Bft_T8_Only_its_replica_uses_a_pinned_session()
    {
        ulong session = Open(1, pinned: 1).Session;
        Restore();

        Assert.Equal(SessionVerdict.Pinned, Take(4, EntryIdentity.OfControl(SessionControl.Close, session, 0)).Verdict);
        Assert.Equal(SessionVerdict.Pinned, Take(4, EntryIdentity.OfSession(session, 1)).Verdict);
        Assert.Equal(SessionVerdict.Fresh, Take(1, EntryIdentity.OfSession(session, 1)).Verdict);
    }

    [Fact]
    public void Bft_T8_One_member_gets_half_of_each_table()
    {
        for (ulong i = 0; i < Limits.IdempotencyKeysMax; i++)
        {
            _ = Open(4, 0);
            _ = Take(4, EntryIdentity.OfKey(4, i, i == 0 ? 600U : 1, 0));
        }

        Restore();
        Assert.Equal((Limits.SessionsMax / 2, Limits.IdempotencyKeysMax / 2), (_table.Count, _table.Keys.Count));
        Assert.Equal(SessionVerdict.Full, Open(4, 0).Verdict);
        Assert.Equal(SessionVerdict.Full, Take(4, EntryIdentity.OfKey(1, 1, 1, 0)).Verdict);
        Assert.Equal(SessionVerdict.Done, Open(1, 0).Verdict);
        Assert.Equal(SessionVerdict.Fresh, Take(1, EntryIdentity.OfKey(1, 1, 1, 0)).Verdict);
        _ms += 1000;
        Assert.Equal(SessionVerdict.Fresh, Take(4, EntryIdentity.OfKey(1, 2, 1, 0)).Verdict);
    }

    private SessionDecision Open(uint signer, ulong pinned) =>
        Take(signer, EntryIdentity.OfControl(SessionControl.Open, pinned, 60_000));

    private SessionDecision Take(uint signer, EntryIdentity identity, ReadOnlySpan<byte> command = default) =>
        _table.Take(new SessionEntry(++_index, 1, _ms << 16, identity, Checksum: 7).SignedBy(signer, command));

    private void Restore()
    {
        var bytes = new System.Buffers.ArrayBufferWriter<byte>();
        SessionTableCodec.Write(_table, bytes);
        Assert.True(SessionTableCodec.TryRead(bytes.WrittenSpan, out _table, out string reason), reason);
    }
}
