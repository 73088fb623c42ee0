using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Protocol.Crdt;
using Xunit;

namespace CoreEngine.Protocol.Tests.Crdt;

/// <summary>One run of <see cref="OldCopyTests"/>.</summary>
internal sealed class OldCopyRun(ulong seed)
{
    private const long Ms = SyncWorld.Ms;
    private readonly SyncWorld _world = new(seed, seed % 3 == 0 ? 5 : 3, hasControl: true);
    private int _writes;

    /// <summary>What some replica has shown: it was durable there.</summary>
    private readonly HashSet<string> _written = [];
    private readonly HashSet<string> _removed = [];
    private readonly Dictionary<string, SyncNode> _writers = [];
    private readonly Dictionary<SyncNode, HashSet<string>> _shown = [];

    /// <summary>Only a directory that was replaced had them.</summary>
    private readonly HashSet<string> _excused = [];

    /// <summary>They may count more than once.</summary>
    private readonly HashSet<string> _twice = [];

    /// <summary>What the last copy of a directory shows.</summary>
    private readonly Dictionary<uint, string[]> _copied = [];

    /// <summary>Their directories were replaced, and they have not started since.</summary>
    private readonly HashSet<SyncNode> _replaced = [];

    /// <summary>Somebody has met events of two writers under one number.</summary>
    internal bool HasForked => _world.Nodes.Exists(
        static node => node.Refusals.Exists(static refusal => refusal.Reason == RejectReason.Forked));

    internal void Go(int steps)
    {
        _world.Watch = Look;
        for (int step = 0; step < steps; step++)
        {
            Step();
            _world.Run(_world.Random.Between(0, 80 * Ms));
        }
    }

    /// <summary>All can talk again, and come to the same state; looks at what it is.</summary>
    internal void Settle()
    {
        foreach (SyncNode node in _world.Nodes)
        {
            if (!node.IsUp)
            {
                node.Start();
            }
        }

        _world.Nodes.ForEach(node => _world.Join(node.Id));
        _world.RunUntil(() => _world.Nodes.TrueForAll(static node => node.Keeper!.MayWrite && !node.State.HasOrphans
            && node.State.ToReapply.Count == 0) && _world.AreEqual());
        _world.Settle();
        Assert.DoesNotContain(
            _world.Desk!.Said, static text => text.Contains("which knows of", StringComparison.Ordinal));
        var shown = new HashSet<string>(Shown(_world[1]));
        string[] missing = [.. _written.Except(_removed).Except(_excused).Except(shown)];
        Assert.True(missing.Length == 0, $"seed {seed} has lost {string.Join(' ', missing)}; {_world}; {_world.Desk}");
        foreach (string element in shown.Except(_twice))
        {
            Assert.True(CountOf(element) == 1, $"seed {seed} counts {element} {CountOf(element)} times; {_world.Desk}");
        }
    }

    private void Step()
    {
        SyncNode node = _world.Nodes[(int)_world.Random.Between(0, _world.Nodes.Count)];
        long what = _world.Random.Between(0, 100);
        if (what < 45)
        {
            Write(node);
        }
        else if (what < 55)
        {
            Remove(node);
        }
        else if (what < 62)
        {
            _world.Cut(node.Id);
        }
        else if (what < 70)
        {
            _world.Join(node.Id);
        }
        else if (what < 80)
        {
            SyncNode other = _world.Nodes[(int)_world.Random.Between(0, _world.Nodes.Count)];
            if (other != node)
            {
                _world.Link(node.Id, other.Id, isUp: what < 76);
            }
        }
        else if (!node.IsUp)
        {
            node.Start();
            _ = _replaced.Remove(node);
        }
        else
        {
            node.Crash();
            Tamper(node, what);
        }
    }

    /// <summary>Copies the directory of a process that has ended, or puts the last copy in its place.</summary>
    private void Tamper(SyncNode node, long what)
    {
        if (what < 88)
        {
            node.SaveCopy();
            _copied[node.Id] = [.. Shown(node)];
        }
        else if (what < 96 && _copied.ContainsKey(node.Id) && _world.Nodes.Exists(other => other != node
            && !_replaced.Contains(other) && !other.State.HasOrphans && _world.Desk!.HasAll(other.State.Vector)))
        {
            Replace(node);
        }
    }

    /// <summary>A replica's state has moved.</summary>
    private void Look(SyncNode node)
    {
        var shown = new HashSet<string>(Shown(node));
        _written.UnionWith(shown);
        HashSet<string> before = _shown.GetValueOrDefault(node) ?? [];
        if (node.State.Actor == 0)
        {
            // The state of others has taken the place of this one, perhaps: what it has written itself returns, what
            // only it had from somebody whose directory is gone does not.
            _excused.UnionWith(before.Where(element => _writers[element] != node && !Holders().Contains(element)));
        }

        _shown[node] = shown;
    }

    /// <summary>What directories hold, as far as they are what they were.</summary>
    private HashSet<string> Holders() => [.. _world.Nodes.Where(node => !_replaced.Contains(node)).SelectMany(Shown)];

    private void Write(SyncNode node)
    {
        if (node.IsUp && node.Keeper!.MayWrite)
        {
            string element = $"{_writes++}";
            _writers[element] = node;
            node.Do(
                (ObjectKind.Set, "cart", OperationCode.Add, element),
                (ObjectKind.Counter, element, OperationCode.Increment, "x"));
        }
    }

    private void Remove(SyncNode node)
    {
        string[] shown = [.. Shown(node)];
        if (node.IsUp && node.Keeper!.MayWrite && shown.Length > 0)
        {
            string element = shown[_world.Random.Between(0, shown.Length)];
            _ = _removed.Add(element);
            node.Do((ObjectKind.Set, "cart", OperationCode.Remove, element));
        }
    }

    /// <summary>The copy takes the directory's place: what nobody else has is gone, and nobody can be blamed.</summary>
    private void Replace(SyncNode node)
    {
        _ = _replaced.Add(node);
        HashSet<string> others = Holders();
        _excused.UnionWith(_written.Where(element => !others.Contains(element)));
        node.UseCopy();

        // What only the copied directory had may have been made again since: nobody remembers that.
        _twice.UnionWith(_copied[node.Id].Where(element => _writers[element] == node));
        _ = _copied.Remove(node.Id);
    }

    private long CountOf(string element)
    {
        DotStore store = _world[1].State.Store;
        int row = store.Objects.Find(CrdtReplica.Path((ObjectKind.Counter, element)));
        return Protocol.Crdt.Types.CounterRule.Value(store, row);
    }

    private static IEnumerable<string> Shown(SyncNode node)
    {
        DotStore store = node.State.Store;
        int row = store.Objects.Find(CrdtReplica.Path((ObjectKind.Set, "cart")));
        for (int slot = row < 0 ? -1 : store.FirstOf(row); slot >= 0; slot = store[slot].NextInObject)
        {
            yield return System.Text.Encoding.UTF8.GetString(store.ElementOf(slot));
        }
    }
}
