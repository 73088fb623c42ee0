using System;
using System.Collections.Generic;
using System.Collections.ObjectModel;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Numerics;
using System.Text.Json;
using System.Text.Json.Serialization;
using CoreEngine.Typed;
using CoreEngine.Typed.Codecs;

namespace CoreEngine.Generated;

// Generated code composes its serializers from these. Each takes only serializers that another one has returned.
public sealed partial class ReplicatedModel
{
    /// <summary>The result of a method that returns nothing.</summary>
    public static ISerializer<ValueTuple> Void { get; } = new VoidCodec();

    /// <summary>A type that System.Text.Json has built in.</summary>
    public static ISerializer<T> Scalar<T>(JsonConverter<T> converter) => new ScalarCodec<T>(converter);

    /// <summary>A floating-point number, which may be NaN or infinite.</summary>
    public static ISerializer<T> Float<T>(JsonConverter<T> converter)
        where T : IFloatingPointIeee754<T> => new FloatCodec<T>(new ScalarCodec<T>(converter));

    /// <summary>An enum with its stored names.</summary>
    public static ISerializer<T> Choice<T>(
        (string, T)[] values, Func<T, long> toNumber, Func<long, T> fromNumber, bool isFlags, bool isNumeric)
        where T : struct, Enum => new EnumCodec<T>(values, toNumber, fromNumber, isFlags, isNumeric);

    /// <summary>A nullable value type.</summary>
    public static ISerializer<T?> Optional<T>(ISerializer<T> inner)
        where T : struct => new NullableCodec<T>((Codec<T>)inner);

    /// <summary>A reference type that is not declared nullable.</summary>
    public static ISerializer<T> NotNull<T>(ISerializer<T> inner)
        where T : class => new NotNullCodec<T>((Codec<T>)inner);

    /// <summary>The item of a dictionary whose keys can be names in a JSON object.</summary>
    public static ISerializer<KeyValuePair<TKey, TValue>> Entry<TKey, TValue>(
        ISerializer<TKey> key, ISerializer<TValue> value) =>
        new EntryCodec<TKey, TValue>((KeyCodec<TKey>)key, (Codec<TValue>)value);

    /// <summary>An array, a list, a set or a dictionary.</summary>
    public static ISerializer<T> Collection<T, TItem>(
        ISerializer<TItem> item,
        Func<T, IEnumerable<TItem>?> items,
        Func<List<TItem>, T> create,
        Func<T, bool> isRestorable,
        bool isOrdered,
        bool isMutable) =>
        new CollectionCodec<T, TItem>((Codec<TItem>)item, items, create, isRestorable, isOrdered, isMutable);

    /// <summary>A result of <see cref="Collection"/> whose values may have another order in each process.</summary>
    public static ISerializer<T> Shuffled<T, TItem>(ISerializer<T> collection, Func<T, bool> isShuffled)
    {
        ((CollectionCodec<T, TItem>)collection).IsShuffled = isShuffled;
        return collection;
    }

    /// <summary>The set behind a result of <c>AsReadOnly</c>, which has the comparer. Otherwise the value itself.
    /// </summary>
    public static object Unwrap<T>(object set) =>
        set is ReadOnlySet<T> view ? Unwrap<T>(SetView<T>.Inner(view)) : set;

    /// <summary>The same for a dictionary.</summary>
    public static object Unwrap<TKey, TValue>(object map)
        where TKey : notnull =>
        map is ReadOnlyDictionary<TKey, TValue> view ? Unwrap<TKey, TValue>(MapView<TKey, TValue>.Inner(view)) : map;

    /// <summary>A result of <see cref="Collection"/> that has a comparer for its keys, and perhaps one for its values.
    /// </summary>
    public static ISerializer<T> Compared<T, TItem>(
        ISerializer<T> collection,
        Func<T, (object, object?)> comparers,
        Func<List<TItem>, (object, object?), T> create,
        (object, object?) defaults,
        Func<(object, object?)> usual,
        (string, Func<object>)[] named,
        bool isSorted,
        bool isAmbiguous)
    {
        ((CollectionCodec<T, TItem>)collection).Comparers =
            new(new(defaults, usual, named), comparers, create, isSorted, isAmbiguous);
        return collection;
    }

    /// <summary>A result of <see cref="Compared"/>, for a member whose initializer gives the usual comparer.</summary>
    public static ISerializer<T> Declared<T, TItem>(ISerializer<T> collection) =>
        ((CollectionCodec<T, TItem>)collection).Declare();

    /// <summary>A field that caches a hash code, and comes back empty.</summary>
    public static ISerializer<T> Cache<T>(ISerializer<T> inner) => new CacheCodec<T>((Codec<T>)inner);

    /// <summary>An immutable class with static instances.</summary>
    public static ISerializer<T> Instances<T>(
        ISerializer<T>? fields, Func<(string, T)[]> declared, bool isClosed, bool isValue)
        where T : class => new InstanceCodec<T>((Codec<T>?)fields, declared, isClosed, isValue);

    /// <summary>Whether two collections order or match their keys alike.</summary>
    public static bool IsSameComparer(object? actual, object? expected) => ComparerNames.AreAlike(actual, expected);

    /// <summary>A type whose fields and subclasses are added next.</summary>
    public static ISerializer<T> Object<T>(Func<T>? create, bool hasIdentity) =>
        new ObjectCodec<T>(create, hasIdentity);

    /// <summary>Adds a field to a result of <see cref="Object"/>.</summary>
    public static void AddField<TOwner, T>(
        ISerializer<TOwner> owner,
        string name,
        string label,
        ISerializer<T> value,
        Func<TOwner, T> get,
        Func<TOwner, T, TOwner> set,
        Func<T>? initial) =>
        ((ObjectCodec<TOwner>)owner).Fields.Add(
            new FieldCodec<TOwner, T>(name, label, (Codec<T>)value, get, set, initial));

    /// <summary>Records a tuple's element names or a subclass's name for a result of <see cref="Object"/>.</summary>
    public static void Label<T>(ISerializer<T> owner, string label) => ((ObjectCodec<T>)owner).Label = label;

    /// <summary>Records that a result of <see cref="Object"/> has fields that are not stored.</summary>
    public static void OmitFields<T>(ISerializer<T> owner) => ((ObjectCodec<T>)owner).HasUnstoredField = true;

    /// <summary>Makes a field required, because its default is no valid value.</summary>
    public static void Demand<T>(ISerializer<T> owner, string name) =>
        ((ObjectCodec<T>)owner).Fields.Find(it => it.Name == name)!.IsDemanded = true;

    /// <summary>Marks a field whose first value depends on others. Without a function, it is required.</summary>
    public static void Derive<T>(ISerializer<T> owner, string name, Func<Func<string, object?>, object?>? compute)
    {
        FieldCodec<T> field = ((ObjectCodec<T>)owner).Fields.Find(it => it.Name == name)!;
        (field.IsDerived, field.Derivation) = (true, compute);
    }

    /// <summary>Adds the fields that other source generators have given a partial type or one of its base classes.
    /// </summary>
    /// <param name="owner">A result of <see cref="Object"/>.</param>
    /// <param name="level">The partial type.</param>
    /// <param name="parent">Its base class as the generator saw it, or null in a replicated class.</param>
    /// <param name="known">The fields that the generator has handled.</param>
    /// <param name="isReadOnly">Whether all the stored fields that it saw are read-only.</param>
    /// <exception cref="InvalidOperationException">The type cannot be stored whole.</exception>
    public static void AddGeneratedFields<T>(
        ISerializer<T> owner,
        [DynamicallyAccessedMembers(ReflectedFields.Kept)] Type level,
        Type? parent,
        string[] known,
        bool isReadOnly) => ReflectedFields.Add((ObjectCodec<T>)owner, level, parent, known, isReadOnly);

    /// <summary>Checks that a library's type has the base class and the fields that it had in the build.</summary>
    /// <exception cref="InvalidOperationException">Another version of the library is loaded.</exception>
    public static void RequireFields<T>(
        ISerializer<T> owner,
        [DynamicallyAccessedMembers(ReflectedFields.Kept)] Type level,
        Type parent,
        (string, Type?)[] fields)
    {
        ReflectedFields.Require(level, parent, fields);
        ((ObjectCodec<T>)owner).Fields.ForEach(static it => it.IsDerived = true);
    }

    /// <summary>Adds a property that is written in commands, and skipped when it is read.</summary>
    public static void AddComputed<TOwner, T>(
        ISerializer<TOwner> owner, string name, ISerializer<T> value, Func<TOwner, T> get) =>
        ((ObjectCodec<TOwner>)owner).Computed.Add(
            new FieldCodec<TOwner, T>(name, name, (Codec<T>)value, get, static (it, _) => it, null));

    /// <summary>Names the fields that a computed property reads, so that it is not skipped in their absence.</summary>
    public static void SetSources<T>(ISerializer<T> owner, string name, string[] fields)
    {
        var codec = (ObjectCodec<T>)owner;
        codec.Computed.Find(it => it.Name == name)!.Sources = fields.Aggregate(
            UInt128.Zero, (all, field) => all | (UInt128.One << codec.Fields.FindIndex(it => it.Name == field)));
    }

    /// <summary>Leaves a field or a computed property out of commands and replies if it is null or zero.</summary>
    public static void OmitDefault<T>(ISerializer<T> owner, string name)
    {
        var codec = (ObjectCodec<T>)owner;
        codec.Fields.Concat(codec.Computed).First(it => it.Name == name).OmitsDefault = true;
    }

    /// <summary>Lets a result of <see cref="Object"/> read a member twice, as a JSON context did.</summary>
    public static void AllowRepeats<T>(ISerializer<T> owner) => ((ObjectCodec<T>)owner).AllowsRepeats = true;

    /// <summary>Adds the field that keeps the unknown members of a store's value.</summary>
    public static void AddExtensionData<TOwner>(
        ISerializer<TOwner> owner,
        Func<TOwner, IDictionary<string, JsonElement>?> get,
        Func<TOwner, Dictionary<string, JsonElement>?, TOwner> set) =>
        ((ObjectCodec<TOwner>)owner).Extension = new(get, set);

    /// <summary>A store's value whose bytes pass through <see cref="ReplicatedAttribute.ReadsWith"/>.</summary>
    public static ISerializer<T> Convert<T>(
        ISerializer<T> inner, Func<ReadOnlySpan<byte>, Type, ReadOnlySpan<byte>> reads) =>
        new FunctionFormat<T>(inner.Serialize, it => inner.Deserialize(new StoredForm(reads, typeof(T)).ToJson(it)));

    /// <summary>Adds a subclass to a result of <see cref="Object"/>.</summary>
    public static void AddCase<TBase, T>(ISerializer<TBase> owner, string name, ISerializer<T> derived)
        where T : TBase =>
        ((ObjectCodec<TBase>)owner).Cases.Add(new CaseCodec<TBase, T>(name, (ObjectCodec<T>)derived));
}
