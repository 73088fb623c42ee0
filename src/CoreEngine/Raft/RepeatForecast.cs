using System.Collections.Generic;
using System.Linq;
using CoreEngine.Apply;
using CoreEngine.Protocol.Wire;
using Identity = (CoreEngine.Protocol.Wire.EntryFlags Kind, ulong First, ulong Second);

namespace CoreEngine.Raft;

/// <summary>Tells the leader which commands the session table will take for new, so that it runs only those.</summary>
/// <remarks>A wrong forecast costs time but no correctness: the entry is superseded, and its origin proposes the
/// command again. Use it only while nothing is being applied.</remarks>
internal sealed class RepeatForecast(SessionStage sessions)
{
    /// <summary>In place of a sequence, this stands for all of a session that may be closing.</summary>
    private const ulong Closing = ulong.MaxValue;

    /// <summary>The identities that the table has yet to see, and an index by which it will have.</summary>
    private readonly Dictionary<Identity, ulong> _pending = [];
    private readonly Queue<(ulong Index, Identity Identity)> _appended = [];

    internal void Clear()
    {
        _pending.Clear();
        _appended.Clear();
    }

    internal void Applied(ulong index)
    {
        while (_appended.TryPeek(out (ulong Index, Identity Identity) oldest) && oldest.Index <= index)
        {
            if (_pending.Remove(_appended.Dequeue().Identity, out ulong last) && last > index)
            {
                _pending[oldest.Identity] = last;
            }
        }
    }

    /// <summary>Follow each call with <see cref="Appended"/>.</summary>
    internal bool IsNew(in EntryIdentity identity)
    {
        if (IdentityOf(identity) is not { } own)
        {
            return identity.Kind == EntryFlags.None;
        }

        bool isNew = !_pending.ContainsKey(own) && sessions.WouldTake(identity, _pending.Count)
            && (identity.Kind == EntryFlags.Key || !_pending.ContainsKey(own with { Second = Closing }));
        _ = _pending.TryAdd(own, 0);
        return isNew;
    }

    /// <param name="index">No lower than the index of its entry; 0 if it has got none.</param>
    internal void Appended(in EntryIdentity identity, ulong index)
    {
        if (IdentityOf(identity) is not { } own)
        {
            return;
        }

        if (index > 0)
        {
            _pending[own] = index;
            _appended.Enqueue((index, own));
        }
        else if (_pending.GetValueOrDefault(own) == 0)
        {
            _ = _pending.Remove(own);
        }
    }

    internal bool IsBusy(ulong session) =>
        _pending.Keys.Any(it => it.Kind == EntryFlags.Session && it.First == session);

    private static Identity? IdentityOf(in EntryIdentity identity) => identity switch
    {
        { Kind: EntryFlags.Key or EntryFlags.Session } => (identity.Kind, identity.First, identity.Second),
        { Control: SessionControl.Settle } => (EntryFlags.Session, identity.Session, identity.Second),
        { Control: SessionControl.Close or SessionControl.Expire } => (EntryFlags.Session, identity.Session, Closing),
        _ => null,
    };
}
