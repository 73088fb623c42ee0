using System;
using System.Buffers;
using System.Collections;
using System.Collections.Generic;
using System.Collections.Immutable;
using System.Linq;
using System.Reflection;
using System.Text.Json;
using CoreEngine.Generated;
using CoreEngine.Hosting.Tests.Replicated;
using CoreEngine.Model;

namespace CoreEngine.Fuzz.Targets;

/// <summary>The readers of a replicated class. They throw only JsonException, and what they accept can be written and
/// read again to an equal value.</summary>
internal static class GeneratedTargets
{
    private const BindingFlags OwnFields =
        BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;

    private static readonly ISerializer<Invocation> Commands = new Zoo().Gate.Reader;

    private static readonly string[] Tokens =
    [
        "\"$type\":", "\"Bird\"", "\"Owl\"", "{\"$type\":\"Pack\",\"Leader\":", "null", "true", "[]", "{}", "\"NaN\"",
        "\"-Infinity\"", "1e999", "-0.0", "9223372036854775808", "\\ud800", "\\u0000", ", Digs", "+14:00", "9999-12-31",
    ];

    private static readonly Pack Flock =
        new("flock", [new Bird("é", double.NaN, Skills.All), new Owl("b", 0.25f)], new Owl("c", null));

    private static readonly Census Sample = new(
        [Flock],
        new() { [new Spot(-1, Diet.Meat)] = [1, null] },
        ImmutableDictionary<string, Diet>.Empty.Add("a", Diet.Plants),
        new() { [new DateOnly(2020, 2, 29)] = (7, "note") },
        ["ann"],
        new Dictionary<Skills, TimeSpan> { [Skills.All] = TimeSpan.FromHours(25) },
        new([new Tagged<Spot>(new(1, null), Guid.Empty), new Tagged<Spot>(default, Guid.AllBitsSet)]),
        new([new Tagged<string>("a", Guid.Empty)]),
        [new Ticket(0.10m) { Stamps = { "in" } }],
        new([new Gate('a')]),
        new() { [long.MinValue] = DateTime.UnixEpoch },
        [1, 2, 3],
        DateTimeOffset.UnixEpoch,
        UInt128.MaxValue);

    private static readonly byte[][] Calls =
    [
        Write(Zoo.Methods.Record.Arguments, new(Sample)),
        Write(Zoo.Methods.Adopt.Arguments, new(Flock)),
        Write(Zoo.Methods.Befriend.Arguments, new("a", "b", 2)),
    ];

    internal static IReadOnlyList<Target> List { get; } =
    [
        new("generated-call", ReadCall, Calls) { Tokens = Tokens },
        new("generated-reply", ReadReply, [Write(Zoo.Methods.Record.Result, Sample)]) { Tokens = Tokens },
    ];

    /// <summary>A replica and the reader of a change feed must accept the same commands.</summary>
    private static bool ReadCall(ReadOnlySpan<byte> bytes)
    {
        bool isCall = ReadFromFeed(Zoo.Methods.Record, bytes)
            || ReadFromFeed(Zoo.Methods.Adopt, bytes)
            || ReadFromFeed(Zoo.Methods.Befriend, bytes);
        Invariant.Holds(isCall == (ReadOrNull(Commands, bytes) is not null));
        return isCall;
    }

    private static bool ReadReply(ReadOnlySpan<byte> bytes)
    {
        Census? reply = ReadOrNull(Zoo.Methods.Record.Result, bytes);
        if (reply is not null)
        {
            CheckRoundTrip(Zoo.Methods.Record.Result, reply);
        }

        return reply is not null;
    }

    private static bool ReadFromFeed<T, TResult>(ReplicatedMethod<T, TResult> method, ReadOnlySpan<byte> bytes)
        where T : struct
    {
        T arguments;
        try
        {
            if (!method.TryRead(bytes, out arguments))
            {
                return false;
            }
        }
        catch (JsonException)
        {
            // The documented refusal. Any other exception is a finding.
            return false;
        }

        CheckRoundTrip(method.Arguments, arguments);
        return true;
    }

    private static T? ReadOrNull<T>(ISerializer<T> serializer, ReadOnlySpan<byte> bytes)
        where T : class
    {
        try
        {
            return serializer.Deserialize(bytes);
        }
        catch (JsonException)
        {
            // The documented refusal. Any other exception is a finding.
            return null;
        }
    }

    private static void CheckRoundTrip<T>(ISerializer<T> serializer, T value)
    {
        byte[] written = Write(serializer, value);
        T copy = serializer.Deserialize(written);
        Invariant.Holds(AreEqual(value, copy));
        Invariant.Holds(written.AsSpan().SequenceEqual(Write(serializer, copy)));
    }

    private static byte[] Write<T>(ISerializer<T> serializer, T value)
    {
        var bytes = new ArrayBufferWriter<byte>();
        serializer.Serialize(value, bytes);
        return bytes.WrittenSpan.ToArray();
    }

    /// <summary>Compares by reflection, because equal bytes would not show what the writer drops.</summary>
    private static bool AreEqual(object? left, object? right) => left switch
    {
        null or string or IFormattable or bool or ImmutableArray<Animal> { IsDefault: true } => Equals(left, right),
        IEnumerable items => items.Cast<object>()
            .SequenceEqual(((IEnumerable)right!).Cast<object>(), EqualityComparer<object>.Create(AreEqual)),
        _ => left.GetType() == right?.GetType()
            && FieldsOf(left.GetType()).All(it => AreEqual(it.GetValue(left), it.GetValue(right))),
    };

    private static FieldInfo[] FieldsOf(Type? type) =>
        type is null ? [] : [.. type.GetFields(OwnFields), .. FieldsOf(type.BaseType)];
}
