using System;
using System.Collections.Generic;
using System.Runtime.CompilerServices;
using System.Threading;
using System.Threading.Channels;
using CoreEngine.Protocol.Crdt;

namespace CoreEngine.Documents;

/// <summary>A document's watchers. Thread-safe; costs nothing while there are none.</summary>
/// <remarks>A slow watcher never delays the shard: it loses notices and is told so.</remarks>
internal sealed class DocumentWatches(DocumentState state)
{
    private const int NoticesMax = 1024;

    private readonly Lock _gate = new();
    private readonly List<Watcher> _watchers = [];
    private readonly HashSet<DocumentNotice> _sent = [];
    private bool _hasEnded;

    /// <summary>The number of registered watchers.</summary>
    internal int Count => _watchers.Count;

    /// <summary>Registers a watcher before it returns, not when enumeration starts.</summary>
    /// <param name="path">Empty for the whole document.</param>
    internal IAsyncEnumerable<DocumentNotice> WatchAsync(byte[] path, CancellationToken cancellationToken)
    {
        var first = new StrongBox<Watcher?>();
        first.Value = Add(new Watcher(path, first, cancellationToken));
        return EnumerateAsync(first, path, cancellationToken);
    }

    /// <summary>The document has stopped: all watches end after their buffered notices.</summary>
    internal void EndAll()
    {
        lock (_gate)
        {
            _hasEnded = true;
            _watchers.ForEach(static watcher => watcher.Notices.Writer.TryComplete());
            _watchers.Clear();
        }
    }

    /// <param name="first">The watcher for the first enumeration. Only the sequence and its enumerators keep this box
    /// alive, so its collection shows that the application has dropped them.</param>
    private async IAsyncEnumerable<DocumentNotice> EnumerateAsync(
        StrongBox<Watcher?> first, byte[] path, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        Watcher watcher = Interlocked.Exchange(ref first.Value, null)
            ?? Add(new Watcher(path, first, cancellationToken));
        try
        {
            while (await watcher.Notices.Reader.WaitToReadAsync(cancellationToken).ConfigureAwait(false))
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
                _ = _watchers.Remove(watcher);
            }
        }
    }

    private Watcher Add(Watcher watcher)
    {
        lock (_gate)
        {
            if (_hasEnded)
            {
                watcher.Notices.Writer.Complete();
                return watcher;
            }

            if (_watchers.Count == _watchers.Capacity)
            {
                RemoveAbandoned();
            }

            _watchers.Add(watcher);
            state.Changing ??= OnChanging;
            state.Replaced ??= OnReplaced;
            return watcher;
        }
    }

    private void RemoveAbandoned() => _watchers.RemoveAll(static watcher => watcher.IsAbandoned);

    private void OnReplaced()
    {
        lock (_gate)
        {
            _watchers.ForEach(static watcher => watcher.Send(new DocumentNotice("", "", IsMissed: true)));
        }
    }

    private void OnChanging()
    {
        lock (_gate)
        {
            RemoveAbandoned();
            state.Changing = _watchers.Count == 0 ? null : state.Changing;
            foreach (Watcher watcher in _watchers)
            {
                Notify(watcher, state.Store);
            }
        }
    }

    private void Notify(Watcher watcher, DotStore store)
    {
        int row = watcher.Path.Length == 0 ? 0 : store.Objects.Find(watcher.Path);
        if (row < 0)
        {
            return;
        }

        _sent.Clear();
        foreach (int change in store.Changes)
        {
            if (ChangeNotices.Of(store, change < 0 ? ~change : change, row) is { } notice && _sent.Add(notice))
            {
                watcher.Send(notice);
            }
        }
    }

    private sealed class Watcher(byte[] path, object owner, CancellationToken cancellationToken)
    {
        private readonly WeakReference _owner = new(owner);
        private bool _hasOverflowed;

        internal byte[] Path => path;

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
