using System;
using System.Text;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Control;

/// <summary>
/// Carries word between a document and the control group: under which number this replica writes, what it has on its
/// medium, and what the group has ordered.
/// </summary>
/// <remarks>
/// A part of the document's turn. The document goes on without it, also for as long as there is no majority; only the
/// first number needs one. Each step may be repeated: what is taken in twice counts once.
/// </remarks>
internal sealed class DocumentKeeper(IKeeperPort port, KeeperOptions options)
{
    private readonly ByteBuffer _command = new(256);
    private ControlKind _asked;
    private int _numbersTried;
    private ulong _given;
    private ulong _givenAt;
    private bool _isVetted;
    private bool _isRegistered;
    private bool _hasBegun;
    private ulong _beginsAt;
    private bool _isNewest;
    private bool _isOlder;
    private long _beginAtNs;
    private int _toRetire;
    private int _toReopen;
    private ulong _reported;
    private ulong _toldVersion;
    private long _reportAtNs;
    private ulong _newsSince = ulong.MaxValue;
    private long _newsAgainNs = long.MaxValue;
    private int _returningAsked;
    private long _lostBefore;
    private long _returnAgainNs;
    private bool _hasForgotten;

    /// <summary>The actor ID that it took up without asking; 0 if it did not.</summary>
    private ushort _assumed;

    /// <summary>This replica may write.</summary>
    internal bool MayWrite => _hasBegun && State.Actor != 0 && !IsEnding;

    /// <summary>As of the last turn, the actor ID is retired and its last event is not agreed yet, which takes a
    /// report from every member. Any thread may read it.</summary>
    internal bool AwaitsAllMembers { get; private set; }

    /// <summary>It needs nothing from the control group except updates for its own document.</summary>
    internal bool IsIdle => MayWrite && !port.IsAsking;

    /// <summary>Why it never will, for people; null while it may.</summary>
    internal string? Refusal { get; private set; }

    /// <summary>When it wants to turn next. Monotonic nanoseconds.</summary>
    internal long DeadlineNs { get; private set; }

    /// <summary>Its number stands in the document's own log, and is not applied yet: on a slow medium that takes longer
    /// than the control group needs to answer.</summary>
    private bool IsBeginning => port.Applied < _beginsAt;

    private string Label => DocumentLabel.Of(options.Document, options.Name);

    private DocumentState State => port.State;

    /// <summary>The number was retired, wherever it ends.</summary>
    private bool IsEnding => State.Ends.ContainsKey(State.Actor);

    private ControlState Control => port.Control;

    /// <summary>Two write under one number: it is retired, and whoever wrote under it gets another one.</summary>
    internal void Retire(int actor) => _toRetire = State.Ends.ContainsKey(actor) ? _toRetire : actor;

    /// <summary>The state of others is to take the place of this one, and lacks events of a retired actor that are here
    /// and count: since this replica has told of them, perhaps.</summary>
    internal void Reopen(int actor)
    {
        // As the group has it: what an earlier life of this process told counts too.
        ControlReport? told = Control.Find(options.Document)?.ReportOf(Control.Actors.LiveOf(options.Replica));
        bool isTold = Vectors.At(told?.Applied, actor) > State.Stable[actor];
        _toReopen = isTold && State.Ends.ContainsKey(actor) ? actor : _toReopen;
    }

    /// <summary>Its part of a turn.</summary>
    internal void Turn()
    {
        if (port.TryTakeAnswer(out ControlReply reply, out ulong index))
        {
            Take(reply, index);
        }

        TakeNews();
        Vet();
        if (State.HasStrayed && MayWrite)
        {
            // The state of others is to take the place of this one, and with it what was written under this number.
            _toRetire = State.Actor;
        }

        AwaitsAllMembers = IsEnding && !State.IsRetired;
        Begin();
        ReturnEdits();
        if (!port.IsAsking && Refusal is null)
        {
            Ask();
        }

        DeadlineNs = long.Min(port.IsAsking ? port.AnswerByNs : DueNs(), _newsAgainNs);
    }

    /// <summary>Looks at a number that was given, before anything is said or written under it.</summary>
    private void Vet()
    {
        if (State.Ends.ContainsKey((int)_given))
        {
            // Retired before it was taken up: another one is asked for.
            _given = 0;
        }

        if (_given == 0 || _isVetted || State.Seen < _givenAt)
        {
            return;
        }

        _isVetted = true;
        if (Control.Find(options.Document)?.ReportOf((ushort)_given) is not null)
        {
            // The document here was lost, and others may have more than it had said: nothing is written twice under one
            // number.
            (_toRetire, _given) = ((int)_given, 0);
        }
    }

    /// <summary>When there is something to ask or to begin, though nothing happens.</summary>
    private long DueNs()
    {
        if (MayWrite)
        {
            long reportAtNs = State.Version == _reported ? long.MaxValue : _reportAtNs;
            return State.Returning.Count == 0 ? reportAtNs : long.Min(reportAtNs, _returnAgainNs);
        }

        // What is missing wakes the document when it comes; that its log has room again does not.
        return Refusal is null ? port.Now + options.HeartbeatNs : long.MaxValue;
    }

    /// <summary>It has a number from an earlier life, and asks before it writes under it whether it has told of more
    /// than it has now: then its directory is an older copy, and whatever it wrote would be there twice. The answer
    /// takes a majority of the control group; without one the document does not wait for long.</summary>
    private bool IsStarting => !_hasBegun && !_isNewest && !_isOlder && State.Actor != 0 && !IsEnding;

    /// <summary>No report has been answered since the start. The answer counts even if writing began without it.
    /// </summary>
    private bool IsUnchecked => !_isNewest && !_isOlder && _given == 0 && State.Actor != 0 && !IsEnding;

    private bool NeedsRegistration => (NeedsNumber || (options.IsReserved && State.Seen == 0)) && !IsRegistered;

    private bool IsRegistered => _isRegistered || Control.Find(options.Document)?.Name == options.Name;

    private bool NeedsNumber => (State.Actor == 0 || IsEnding) && _toRetire == 0 && !IsBeginning;

    /// <summary>What is missing most, if anything is.</summary>
    private void Ask()
    {
        if (NeedsRegistration)
        {
            byte[] name = Encoding.UTF8.GetBytes(options.Name);
            Ask(ControlKind.Document, ControlCommand.Document(options.Document, name));
        }
        else if (_toReopen != 0)
        {
            Ask(ControlKind.Reopen, ControlCommand.Reopen(options.Document, (ushort)_toReopen));
        }
        else if (NeedsNumber && _given == 0)
        {
            // A number that was retired is never given again: another incarnation asks for another one.
            ulong incarnation = OfflineStart.IncarnationOf(options, _numbersTried);
            Ask(ControlKind.Assign, ControlCommand.Assign(options.Replica, incarnation));
        }
        else if (_toRetire != 0)
        {
            Ask(ControlKind.Retire, ControlCommand.Retire((ushort)_toRetire, RetireReason.Copied));
        }
        else if ((MayWrite || IsStarting || (_given != 0 && _isVetted))
            && State.Version != _reported && port.Now >= _reportAtNs)
        {
            Report();
        }
    }

    private void Ask(ControlKind kind, byte[] command)
    {
        _asked = kind;
        port.Ask(command);
    }

    /// <summary>Under a new number it speaks before it writes: where its old one ends is known when all have said what
    /// they have of it.</summary>
    private void Report()
    {
        ulong last = State.Vector[_given != 0 ? (int)_given : State.Actor];
        ulong[] applied = State.Vector.Sequences.ToArray();
        for (int known = 0; known < applied.Length; known++)
        {
            applied[known] = State.GivableOf(known);
        }

        int actor = _given != 0 ? (int)_given : State.Actor;
        _toldVersion = State.Version;
        var report = new ControlReport(
            options.Document,
            (ushort)actor,
            _toldVersion,
            State.Seen,
            last,
            applied.AsSpan().TrimEnd(0UL).ToArray(),
            State.LivesToTell());
        Ask(ControlKind.Report, ControlCommand.Report(report));
    }

    private void Take(in ControlReply reply, ulong index)
    {
        Refusal ??= RefusalOf(reply);
        if (_asked == ControlKind.Report)
        {
            TakeReport(reply);
            return;
        }

        switch (_asked)
        {
            case ControlKind.Document:
                TakeRegistration(reply.Verdict);
                break;
            case ControlKind.Assign when reply.Verdict == ControlVerdict.Done && reply.Value != _assumed:
                (_given, _givenAt, _isVetted) = (reply.Value, index, false);
                (_reported, _reportAtNs) = (0, 0);
                break;
            case ControlKind.Assign when reply.Verdict == ControlVerdict.Fenced:
                _numbersTried++;
                break;
            case ControlKind.Reopen:
                _toReopen = 0;
                break;
            case ControlKind.Retire:
                _toRetire = 0;
                break;
            default:
                break;
        }
    }

    private void TakeRegistration(ControlVerdict verdict)
    {
        _isRegistered = verdict == ControlVerdict.Done;
        if (Refusal is not null && State.Actor != 0 && options.IsReserved)
        {
            port.Stop($"{Label} stopped, and was never replicated: {Refusal} Open documents still serve local reads.");
        }
    }

    private void TakeReport(in ControlReply reply)
    {
        if (IsUnchecked && reply.Verdict == ControlVerdict.Stale && reply.Value > _toldVersion)
        {
            (_isOlder, _toRetire) = (true, State.Actor);
            port.Say(
                $"{Label}: this replica has less data than it reported earlier, so its directory is an older copy "
                + "or has lost data. It continues under a new actor ID.");
            return;
        }

        bool isTaken = reply.Verdict is ControlVerdict.Done or ControlVerdict.Stale;
        bool isForgotten =
            reply.Verdict is ControlVerdict.Forgotten or ControlVerdict.UnknownDocument or ControlVerdict.Malformed;
        if (isForgotten)
        {
            // It has given the number and registered the document, and does not know them any more; or their order.
            TellForgotten(reply.Verdict == ControlVerdict.Forgotten ? reply.Value : 0);
        }

        _isNewest |= isTaken;
        _reported = isTaken || isForgotten ? _toldVersion : _reported;
        _reportAtNs = port.Now + options.ReportNs;
    }

    /// <summary>Why a reply means that the document can never open; null if it does not.</summary>
    private string? RefusalOf(in ControlReply reply) => (_asked, reply.Verdict) switch
    {
        (_, ControlVerdict.NameTaken) => "its ID is registered under another name. Use that name or an unused ID.",
        (ControlKind.Document, ControlVerdict.Full) => $"the cluster has reached its limit of {reply.Value} documents.",
        (ControlKind.Assign, ControlVerdict.Full) => $"the cluster has used all of its {reply.Value} actor IDs.",
        _ => null,
    };

    /// <summary>More of the control group's members have lost what they knew than it can do without.</summary>
    private void TellForgotten(ulong known)
    {
        if (!_hasForgotten)
        {
            _hasForgotten = true;
            port.Say(
                $"{Label}: this replica has applied {State.Vector[0]} events of the control group, which knows of "
                + $"{known}. Too many members lost their directories or were restored from older copies. Changes still "
                + "replicate, but tombstones are never freed and ordered changes fail. Copy the data into a new "
                + "document.");
        }
    }

    /// <summary>Takes up the number: a new one only when the document shows all that was stable when it was given, so
    /// that nothing closed is ever contradicted.</summary>
    private void Begin()
    {
        int actor = State.Actor;
        if (State.HasLostEdits)
        {
            StopWithLostEdits(actor);
            return;
        }

        if (State.IsReplaceable)
        {
            // Nobody would take what this state has more than others: theirs comes first.
            return;
        }

        if (_given != 0 && _reported != 0 && (actor == 0 || State.IsRetired) && IsCaughtUp())
        {
            actor = (int)_given;
        }
        else if (!TryBeginUnasked(ref actor))
        {
            return;
        }

        // Another one at each start of the process: two writers under one number are told apart by it.
        ulong life = ((ulong)options.Life << 32) | 1;
        _command.Clear();
        DocumentLog.WriteBegin(_command, actor, life + (ulong)actor);
        if (port.TryPropose(_command.Written))
        {
            _hasBegun = true;
            _beginsAt = port.Appended;
            _given = 0;
            _isRegistered = false;
        }
    }

    /// <summary>Goes on under the stored actor ID, or starts under the replica's, if it is known that this replica has
    /// all that it ever told of or nobody is there who could say.</summary>
    private bool TryBeginUnasked(ref int actor)
    {
        if (_hasBegun || IsEnding)
        {
            return false;
        }

        _beginAtNs = _beginAtNs == 0 ? port.Now + (2 * options.ElectionMaxNs) : _beginAtNs;
        bool isAlone = !_isOlder && (!port.MayAnswer() || port.Now >= _beginAtNs);
        if (actor != 0)
        {
            return _isNewest || isAlone;
        }

        ushort own = isAlone && _toRetire == 0 && Refusal is null
            ? OfflineStart.ActorOf(Control, State, options, _isVetted ? _given : 0)
            : default;
        actor = _assumed = _given == 0 || _given == own ? own : default;
        return actor != 0;
    }

    /// <summary>What nobody took from here, since the number was retired before, is written again under the new one.
    /// </summary>
    private void ReturnEdits()
    {
        int left = State.Returning.Count;
        if (left == 0 && _returningAsked != 0)
        {
            TellLost();
            _returningAsked = 0;
        }

        if (!MayWrite || left == 0 || (left == _returningAsked && port.Now < _returnAgainNs))
        {
            return;
        }

        if (_returningAsked == 0)
        {
            _lostBefore = State.Lost;
            port.Say(
                $"{Label}: this replica's actor ID was retired before all its changes had replicated. Reapplying "
                + $"{left} changes as actor {State.Actor}.");
        }

        _command.Clear();
        _command.Byte((byte)DocumentCommand.Return);
        _returningAsked = port.TryPropose(_command.Written) ? left : _returningAsked;
        _returnAgainNs = port.Now + options.HeartbeatNs;
    }

    private void TellLost()
    {
        if (State.Lost > _lostBefore)
        {
            port.Say(
                $"{Label}: {State.Lost - _lostBefore} changes were refused on being reapplied and are lost, for "
                + "example withdrawals that this replica's rights no longer cover. See DocumentStatus.ChangesLost.");
        }
    }

    /// <summary>What only this replica has was written under a number that others have ended before, and is more than
    /// is kept to be written again: nobody will ever take it, and going on would keep two states.</summary>
    private void StopWithLostEdits(int actor)
    {
        ulong lost = State.Vector[actor] - State.CountedOf(actor);
        port.Stop(
            $"{Label} stopped: actor ID {actor} was retired because this replica was removed or restored from an older "
            + $"copy. Its last {lost} events are on no other replica and exceed DocumentOptions.EventBytes, so they "
            + "cannot be reapplied. A Document that is already open still serves local reads: save what you need, "
            + "restart the engine, open it with DocumentOptions.BeginsAnew, and write it again.");
    }

    private bool IsCaughtUp()
    {
        ControlDocument? document = Control.Find(options.Document);
        return document is not null && State.Seen >= _givenAt
            && State.Vector[0] >= document.Strict.Last && Vectors.Covers(State.Vector.Sequences, document.Cut.Vector);
    }

    /// <summary>What the control group has ordered since the last time goes into the document's own log.</summary>
    private void TakeNews()
    {
        ulong seen = State.Seen;
        if (_newsSince == seen && port.Now < _newsAgainNs)
        {
            return;
        }

        byte[]? news = Control.Find(options.Document) is { } document
            ? ControlNews.Since(document, seen, Control.Index, ControlNews.BytesMax, _givenAt)
            : null;
        (_newsSince, _newsAgainNs) = (ulong.MaxValue, long.MaxValue);
        if (news is not null)
        {
            _command.Clear();
            _command.Byte((byte)DocumentCommand.News);
            _command.Raw(news);

            // Until it is applied it is not proposed again, but for one that was refused: something was missing.
            _ = port.TryPropose(_command.Written);
            _newsSince = seen;
            _newsAgainNs = port.Now + options.HeartbeatNs;
        }
    }
}
