using System;
using System.Collections.Generic;
using System.Runtime.CompilerServices;
using System.Threading;
using System.Threading.Channels;
using CoreEngine.IO;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;

namespace CoreEngine.Documents;

/// <summary>The watchers of a numbered document, or of all named documents in a partition. Thread-safe.</summary>
/// <remarks>A change visits only the watchers of its own objects. A slow watcher never delays the shard: it loses
/// notices and is told so.</remarks>
internal sealed class DocumentWatches(DocumentState state)
{
    private const int NoticesMax = 1024;
    private const int SweepMin = 16;

    private readonly Lock _gate = new();
    private readonly WatchIndex<Watcher> _index = new();
    private readonly List<Watcher> _found = [];
    private readonly HashSet<(Watcher, DocumentNotice)> _sent = [];

    /// <summary>At this many watchers, those that the application has dropped are removed.</summary>
    private int _sweepAt = SweepMin;
    private bool _hasEnded;

    /// <summary>The number of registered watchers.</summary>
    internal int Count => _index.Count;

    /// <summary>Registers a watcher before it returns, not when enumeration starts.</summary>
    /// <param name="path">Empty for the whole state.</param>
    /// <param name="scope">Null for a numbered document.</param>
    internal IAsyncEnumerable<DocumentNotice> WatchAsync(
        byte[] path, DocumentScope? scope, CancellationToken cancellationToken)
    {
        var first = new StrongBox<Watcher?>();
        first.Value = Add(new Watcher(path, scope, first, cancellationToken));
        return EnumerateAsync(first, path, scope, cancellationToken);
    }

    /// <summary>Shard's thread: while the document is stopped or its replica removed, all watches end after their
    /// buffered notices.</summary>
    internal void SetEnded(bool hasEnded)
    {
        if (Interlocked.Exchange(ref _hasEnded, hasEnded) != hasEnded)
        {
            EndStale([]);
        }
    }

    /// <summary>Ends the watches at and below a path that were dropped, or whose document is closed or deleted.
    /// </summary>
    internal void EndStale(byte[] path)
    {
        lock (_gate)
        {
            _index.CollectUnder(path, _found);
            foreach (Watcher watcher in _found)
            {
                if (HasEnded(watcher))
                {
                    _ = watcher.Notices.Writer.TryComplete();
                }

                if (HasEnded(watcher) || watcher.IsAbandoned)
                {
                    Remove(watcher);
                }
            }

            _found.Clear();
        }
    }

    /// <param name="first">The watcher for the first enumeration. Only the sequence and its enumerators keep this box
    /// alive, so its collection shows that the application has dropped them.</param>
    private async IAsyncEnumerable<DocumentNotice> EnumerateAsync(
        StrongBox<Watcher?> first,
        byte[] path,
        DocumentScope? scope,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        Watcher watcher = Interlocked.Exchange(ref first.Value, null)
            ?? Add(new Watcher(path, scope, first, cancellationToken));
        try
        {
            while (await Ambient.Adopt(watcher.Notices.Reader.WaitToReadAsync(cancellationToken)).ConfigureAwait(false))
            {
                if (watcher.Notices.Reader.TryRead(out DocumentNotice notice))
                {
                    yield return notice;
                }
            }
        }
        finally
        {
            GC.KeepAlive(first);
            lock (_gate)
            {
                Remove(watcher);
            }
        }
    }

    private bool HasEnded(Watcher watcher) => _hasEnded || watcher.Scope is { Ended.Code: not RefusalCode.None };

    private Watcher Add(Watcher watcher)
    {
        lock (_gate)
        {
            if (HasEnded(watcher))
            {
                watcher.Notices.Writer.Complete();
                return watcher;
            }

            if (Count >= _sweepAt)
            {
                EndStale([]);
                _sweepAt = int.Max(SweepMin, 2 * Count);
            }

            if (Count == 0)
            {
                state.Changing += OnChanging;
                state.Replaced += OnReplaced;
            }

            _index.Add(watcher.Path, watcher);
            return watcher;
        }
    }

    private void Remove(Watcher watcher)
    {
        _index.Remove(watcher.Path, watcher);
        if (Count == 0)
        {
            state.Changing -= OnChanging;
            state.Replaced -= OnReplaced;
        }
    }

    private void OnReplaced()
    {
        lock (_gate)
        {
            _index.CollectUnder([], _found);
            _found.ForEach(static watcher => watcher.Send(new DocumentNotice("", "", IsMissed: true)));
            _found.Clear();
        }
    }

    private void OnChanging()
    {
        lock (_gate)
        {
            DotStore store = state.Store;
            for (int i = 0; i < store.Changes.Count; i++)
            {
                int slot = store.Changes[i] < 0 ? ~store.Changes[i] : store.Changes[i];
                _index.Collect(store, slot, _found);
                foreach (Watcher watcher in _found)
                {
                    Notify(watcher, store, slot);
                }

                _found.Clear();
            }

            _sent.Clear();
        }
    }

    private void Notify(Watcher watcher, DotStore store, int slot)
    {
        if (watcher.IsAbandoned)
        {
            Remove(watcher);
            return;
        }

        int row = watcher.Path.Length == 0 ? 0 : store.Objects.Find(watcher.Path);
        int root = watcher.Scope is { } scope ? store.Objects.Find(scope.Root) : 0;
        if (row >= 0 && ChangeNotices.Of(store, slot, row, root) is { } notice && _sent.Add((watcher, notice)))
        {
            watcher.Send(notice);
        }
    }

    private sealed class Watcher(byte[] path, DocumentScope? scope, object owner, CancellationToken cancellationToken)
    {
        private readonly WeakReference _owner = new(owner);
        private bool _hasOverflowed;

        internal byte[] Path => path;

        internal DocumentScope? Scope => scope;

        internal bool IsAbandoned => !_owner.IsAlive || cancellationToken.IsCancellationRequested;

        /// <summary>Has one extra slot for the notice that reports an overflow.</summary>
        internal Channel<DocumentNotice> Notices { get; } = Channel.CreateBounded<DocumentNotice>(NoticesMax + 1);

        internal void Send(DocumentNotice notice)
        {
            bool isFull = Notices.Reader.Count >= NoticesMax;
            if (!isFull || !_hasOverflowed)
            {
                _ = Notices.Writer.TryWrite(isFull ? new DocumentNotice("", "", IsMissed: true) : notice);
            }

            _hasOverflowed = isFull;
        }
    }
}
