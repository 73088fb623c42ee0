using System;
using System.Collections.Generic;
using System.Threading;
using CoreEngine.Context;
using CoreEngine.IO.Transport;
using CoreEngine.Loop;
using CoreEngine.Protocol;

namespace CoreEngine.Documents;

/// <summary>The documents of a shard, and their part of its turns.</summary>
/// <remarks>Shard's thread only.</remarks>
internal sealed class DocumentTurns(LoopCounters counters) : IShardService
{
    private readonly List<DocumentReplication> _all = [];
    private ControlMembers? _members;
    private long _wallOffsetNs;
    private bool _isClosing;

    /// <summary>Any thread: the wall clock minus the monotonic clock, as of the last turn.</summary>
    internal long WallOffsetNs => Volatile.Read(ref _wallOffsetNs);

    /// <summary>When some document wants to turn. Monotonic nanoseconds.</summary>
    public long NextDeadline { get; private set; } = long.MaxValue;

    /// <summary>The documents.</summary>
    internal IReadOnlyList<DocumentReplication> All => _all;

    /// <summary>A document takes part from the next turn on.</summary>
    internal void Add(DocumentReplication document) => _all.Add(document);

    /// <summary>The control group has opened here.</summary>
    internal void Serve(EngineLoop loop, GroupRuntime control) => _members = new ControlMembers(loop, control);

    /// <summary>Tells others what is new, and takes in what they told.</summary>
    public bool Turn()
    {
        bool any = false;
        if (_all is [var first, ..])
        {
            Volatile.Write(ref _wallOffsetNs, first.Loop.WallNs - first.Loop.Now);
            if (first.Log.IsClosing && !_isClosing)
            {
                _isClosing = true;
                _all.ForEach(static document => document.Wake());
            }
        }

        _members?.Turn();
        long next = _members?.DeadlineNs ?? long.MaxValue;
        foreach (DocumentReplication document in _all)
        {
            any |= document.Turn();
            next = long.Min(next, document.DeadlineNs);
        }

        NextDeadline = next;
        return any;
    }

    /// <summary>All groups of the shard have stopped: hosts that wait for a document hear of that.</summary>
    internal void End() => _all.ForEach(static document => document.Turn());

    /// <summary>A link came up or went down.</summary>
    public void LinkChanged(in LinkEvent change)
    {
        foreach (DocumentReplication document in _all)
        {
            document.LinkChanged(change.Peer, change.Connected);
        }
    }

    public bool Handles(MessageType type) => type == MessageType.Document;

    public ReceiveResult Receive(in FrameHeader header, ReadOnlySpan<byte> body)
    {
        foreach (DocumentReplication document in _all)
        {
            if (document.Number == header.Group)
            {
                document.Receive(header, body);
                return ReceiveResult.Accepted;
            }
        }

        counters.FramesForUnknownGroup++;
        return ReceiveResult.Accepted;
    }
}
