using System;
using System.Buffers;
using System.Threading.Tasks;
using CoreEngine.Typed.Codecs;

namespace CoreEngine.Analyzers.Tests.StoredValues;

/// <summary>A generated class. The test gives it a value, or takes one, through a member that is not stored.</summary>
public interface IProbe
{
    object? Held { get; set; }
}

/// <summary>The calls of one compiled release. A refusal is an exception.</summary>
public interface IDriver
{
    /// <summary>A class whose fields are the root's members.</summary>
    IProbe NewHolder();

    /// <summary>A class without state, whose command takes the root's members.</summary>
    IProbe NewCaller();

    object NewSample(int index);

    byte[] Write(object row);

    object? Read(byte[] bytes);

    Task LoadAsync(Group holder);

    Task PutAsync(Group caller, object row);

    Task<object?> EchoAsync(Group caller, IdempotencyKey key);

    Task<object?> PeekAsync(Group caller);
}

/// <summary>The part of a driver that need not be compiled again for each release.</summary>
public abstract class Driver<THolder, TCaller, TRow>(
    ISerializer<TRow> serializer,
    Func<IGroup<TCaller>, TRow, ValueTask<CommandResult<ValueTuple>>> put,
    Func<IGroup<THolder>, ValueTask<CommandResult<ValueTuple>>> load,
    Func<IGroup<TCaller>, IdempotencyKey, ValueTask<CommandResult<TRow>>> echo,
    Func<IGroup<TCaller>, ValueTask<QueryResult<TRow>>> peek,
    Func<TRow>[] samples) : IDriver
    where THolder : class, IStateMachine, IProbe, new()
    where TCaller : class, IStateMachine, IProbe, new()
    where TRow : class
{
    public IProbe NewHolder() => new THolder();

    public IProbe NewCaller() => new TCaller();

    public object NewSample(int index) => samples[index]();

    public byte[] Write(object row)
    {
        var bytes = new ArrayBufferWriter<byte>();
        LocalTimeConverter.SerializeAsCaller(serializer, (TRow)row, bytes);
        return bytes.WrittenSpan.ToArray();
    }

    public object? Read(byte[] bytes) => serializer.Deserialize(bytes);

    public async Task LoadAsync(Group holder) => (await load(holder.As<THolder>())).EnsureSuccess();

    public async Task PutAsync(Group caller, object row) =>
        (await put(caller.As<TCaller>(), (TRow)row)).EnsureSuccess();

    public async Task<object?> EchoAsync(Group caller, IdempotencyKey key) =>
        (await echo(caller.As<TCaller>(), key)).Reply;

    public async Task<object?> PeekAsync(Group caller) => (await peek(caller.As<TCaller>())).Value;
}
