using System;
using System.Collections.Generic;
using System.Globalization;
using System.Text;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Crdt.Custom;

/// <summary>An operation on an object of a custom type, generated for a check.</summary>
/// <param name="Code">The operation code defined by the type.</param>
/// <param name="Argument">The operation's argument.</param>
public readonly record struct ObjectOperation(byte Code, ReadOnlyMemory<byte> Argument);

/// <summary>The kinds of defect in a custom type.</summary>
public enum ObjectTypeFault
{
    /// <summary>The same operation on equal entries has changed them differently, or equal entries read differently.
    /// </summary>
    NotDeterministic,

    /// <summary>Replicas that know the same events read differently.</summary>
    NotConvergent,

    /// <summary>Two operations that are declared commuting give a result that neither sequential order gives.
    /// </summary>
    NotCommuting,
}

/// <summary>A fault, with the shortest example that was found.</summary>
/// <param name="Fault">The kind of defect.</param>
/// <param name="Seed">The seed that reproduces it.</param>
/// <param name="Example">A description of the operations and their results.</param>
public sealed record ObjectTypeFinding(ObjectTypeFault Fault, ulong Seed, string Example);

/// <summary>Tests a custom type with random histories on several replicas, in any test framework.</summary>
public static class ObjectTypeCheck
{
    /// <summary>Looks for a fault.</summary>
    /// <param name="type">The type.</param>
    /// <param name="generate">Generates a random operation. A small set of arguments produces more conflicts.</param>
    /// <param name="rounds">Histories to try, at least 1.</param>
    /// <param name="seed">The seed of the first history; each further history adds 1.</param>
    /// <returns>The first fault; null when there was none.</returns>
    /// <exception cref="ArgumentNullException">Type or generator is null.</exception>
    /// <exception cref="ArgumentOutOfRangeException">No rounds, or the type's kind is below 64.</exception>
    public static ObjectTypeFinding? Run(
        IObjectType type, Func<Prng, ObjectOperation> generate, int rounds = 300, ulong seed = 1)
    {
        ArgumentNullException.ThrowIfNull(type);
        ArgumentNullException.ThrowIfNull(generate);
        ArgumentOutOfRangeException.ThrowIfLessThan(rounds, 1);
        ArgumentOutOfRangeException.ThrowIfLessThan(type.Kind, (byte)ObjectKind.Custom, nameof(type));
        for (int round = 0; round < rounds; round++)
        {
            ulong at = unchecked(seed + (ulong)round);
            if ((TryHistory(type, generate, at) ?? TryPair(type, generate, at)) is { } finding)
            {
                return finding;
            }
        }

        return null;
    }

    /// <summary>Checks three replicas that change and merge at random, each change also on a restarted copy.</summary>
    private static ObjectTypeFinding? TryHistory(IObjectType type, Func<Prng, ObjectOperation> generate, ulong seed)
    {
        var random = new Prng(seed);
        TypeReplica[] replicas = [new(type, 1), new(type, 2), new(type, 3)];
        var done = new StringBuilder();
        for (int step = 0; step < 30; step++)
        {
            int at = (int)random.Between(0, replicas.Length);
            if (random.Chance(1, 3))
            {
                int other = (int)random.Between(0, replicas.Length);
                replicas[at].Pull(replicas[other]);
                _ = done.Append(CultureInfo.InvariantCulture, $"replica {at + 1} merges {other + 1}'s changes; ");
                continue;
            }

            ObjectOperation operation = generate(random);
            TypeReplica twin = replicas[at].Restart();
            _ = done.Append(CultureInfo.InvariantCulture, $"replica {at + 1} does {Describe(operation)}; ");
            bool isDone = replicas[at].Do(operation);
            if (twin.Do(operation) != isDone || twin.State.Store.Digest != replicas[at].State.Store.Digest
                || !twin.Value().AsSpan().SequenceEqual(replicas[at].Value()))
            {
                return new ObjectTypeFinding(
                    ObjectTypeFault.NotDeterministic, seed, $"{done}and after a restart it does something else.");
            }
        }

        byte[][] values = MergeAll(replicas);
        return values[1].AsSpan().SequenceEqual(values[0]) && values[2].AsSpan().SequenceEqual(values[0])
            ? null
            : new ObjectTypeFinding(
                ObjectTypeFault.NotConvergent,
                seed,
                $"{done}and after a full merge they read {Describe(values[0])}, {Describe(values[1])}, "
                + $"{Describe(values[2])}.");
    }

    /// <summary>Merges all replicas and returns their values.</summary>
    private static byte[][] MergeAll(TypeReplica[] replicas)
    {
        replicas[0].Pull(replicas[1]);
        replicas[0].Pull(replicas[2]);
        replicas[1].Pull(replicas[0]);
        replicas[2].Pull(replicas[0]);
        return [replicas[0].Value(), replicas[1].Value(), replicas[2].Value()];
    }

    /// <summary>Checks that two concurrent operations give the result of some sequential order.</summary>
    private static ObjectTypeFinding? TryPair(IObjectType type, Func<Prng, ObjectOperation> generate, ulong seed)
    {
        var random = new Prng(seed);
        var before = new List<ObjectOperation>();
        for (int count = (int)random.Between(0, 6); count > 0; count--)
        {
            before.Add(generate(random));
        }

        (ObjectOperation one, ObjectOperation other) = (generate(random), generate(random));
        if (type.OrderOf(one.Code) != OperationOrder.Commuting || type.OrderOf(other.Code) != OperationOrder.Commuting
            || IsExplained(type, before, one, other, out _))
        {
            return null;
        }

        // Shrink the example by dropping operations that it does not need.
        for (int i = before.Count - 1; i >= 0; i--)
        {
            ObjectOperation left = before[i];
            before.RemoveAt(i);
            if (IsExplained(type, before, one, other, out _))
            {
                before.Insert(i, left);
            }
        }

        _ = IsExplained(type, before, one, other, out string values);
        string start = before.Count == 0 ? "At first" : $"After {string.Join(", ", before.ConvertAll(Describe))}";
        return new ObjectTypeFinding(
            ObjectTypeFault.NotCommuting,
            seed,
            $"{start}, {Describe(one)} and {Describe(other)} at the same time make {values}. Declare one Ordered.");
    }

    private static bool IsExplained(
        IObjectType type, List<ObjectOperation> before, ObjectOperation one, ObjectOperation other, out string values)
    {
        byte[] together = Make(type, before, one, other, isTogether: true);
        byte[] forth = Make(type, before, one, other, isTogether: false);
        byte[] back = Make(type, before, other, one, isTogether: false);
        values = $"{Describe(together)}, one after the other {Describe(forth)} or {Describe(back)}";
        return together.AsSpan().SequenceEqual(forth) || together.AsSpan().SequenceEqual(back);
    }

    private static byte[] Make(
        IObjectType type, List<ObjectOperation> before, ObjectOperation first, ObjectOperation second, bool isTogether)
    {
        TypeReplica one = new(type, 1);
        TypeReplica other = new(type, 2);
        foreach (ObjectOperation operation in before)
        {
            _ = one.Do(operation);
        }

        other.Pull(one);
        _ = one.Do(first);
        if (!isTogether)
        {
            other.Pull(one);
        }

        _ = other.Do(second);
        one.Pull(other);
        return one.Value();
    }

    private static string Describe(ObjectOperation operation) =>
        string.Create(CultureInfo.InvariantCulture, $"operation {operation.Code}({Text(operation.Argument.Span)})");

    private static string Describe(byte[] value) => $"[{Text(value)}]";

    /// <summary>Formats bytes as text if they are printable ASCII, otherwise as hexadecimal.</summary>
    private static string Text(ReadOnlySpan<byte> bytes) =>
        bytes.ContainsAnyExceptInRange((byte)' ', (byte)'~')
            ? Convert.ToHexString(bytes)
            : Encoding.ASCII.GetString(bytes);
}
