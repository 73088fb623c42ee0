using System;
using System.Buffers;
using System.Collections.Generic;
using System.Globalization;
using System.IO;
using System.IO.Pipelines;
using System.Linq;
using System.Reflection;
using System.Runtime.Loader;
using System.Text;
using System.Threading.Tasks;
using CoreEngine.Typed;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.Diagnostics;
using Microsoft.CodeAnalysis.Emit;
using Xunit;

namespace CoreEngine.Analyzers.Tests;

/// <summary>An application and its class library, compiled and loaded.</summary>
/// <remarks>The application's value is <c>Root</c>, with an example in <c>Root.Sample</c>. Its class is <c>Shop</c>.
/// </remarks>
internal sealed class Release : IDisposable
{
    private readonly string _path = Path.GetTempFileName();
    private readonly AssemblyLoadContext _context = new(null, isCollectible: true);
    private readonly Compilation _program;
    private readonly Diagnostic[] _refused;

    /// <param name="generated">Code that the generator does not see, like that of another generator.</param>
    internal Release(string library, string program, string generated = "", bool isReference = false)
    {
        File.WriteAllBytes(_path, Compile(library, isReference));
        _program = AnalyzerTests.Generate(
            AnalyzerTests.Prelude.AddReferences(MetadataReference.CreateFromFile(_path))
                .AddSyntaxTrees(CSharpSyntaxTree.ParseText(program)),
            out var refused).AddSyntaxTrees(CSharpSyntaxTree.ParseText(generated));
        _refused = [.. refused];
    }

    private Assembly Loaded => field ??= Load();

    public void Dispose()
    {
        _context.Unload();
        File.Delete(_path);
    }

    internal async Task<string[]> ErrorsAsync() =>
    [
        .. _refused.Concat(await _program.WithAnalyzers([new StoredTypeAnalyzer(), new CollectionAnalyzer()])
                .GetAnalyzerDiagnosticsAsync())
            .Select(static it => $"{it.Id} {it.GetMessage(CultureInfo.InvariantCulture)}"),
    ];

    /// <summary>Fails if the compiler objects to the generated code.</summary>
    internal void RequireCompiles() => Emit(_program);

    internal void ReplaceLibrary(string library) => File.WriteAllBytes(_path, Compile(library, isReference: false));

    /// <summary>The JSON of the example, after it has been checked that reading gives an equal value.</summary>
    internal string WriteSample() => (string)Call(nameof(Check), Static("Sample"));

    /// <summary>Reads JSON, and writes the value again.</summary>
    internal string Rewrite(string json) => (string)Call(nameof(Copy), json);

    internal IStateMachine NewShop() => (IStateMachine)Activator.CreateInstance(Loaded.GetType("Shop")!)!;

    internal Task RestoreFromAsync(Release other) => RestoreAsync(other.NewShop(), NewShop());

    internal static async Task RestoreAsync(IStateMachine source, IStateMachine target)
    {
        ((IReleasedMachine)source).Rules = new() { IsStrict = true };
        var pipe = new Pipe(new PipeOptions(pauseWriterThreshold: 0));
        await source.Capture()!.WriteAsync(pipe.Writer, default);
        await pipe.Writer.CompleteAsync();
        await target.RestoreAsync(pipe.Reader, default);
    }

    internal static string Write<T>(ISerializer<T> serializer, T value)
    {
        var bytes = new ArrayBufferWriter<byte>();
        serializer.Serialize(value, bytes);
        return Encoding.UTF8.GetString(bytes.WrittenSpan);
    }

    private static string Check<T>(ISerializer<T> serializer, T value)
    {
        string json = Write(serializer, value);
        Assert.Equal(json, Copy(serializer, json));
        return json;
    }

    private static string Copy<T>(ISerializer<T> serializer, string json) =>
        Write(serializer, serializer.Deserialize(Encoding.UTF8.GetBytes(json)));

    private static byte[] Compile(string library, bool isReference)
    {
        CSharpCompilation source = AnalyzerTests.Prelude.WithAssemblyName("Domain").RemoveAllSyntaxTrees()
            .AddSyntaxTrees(CSharpSyntaxTree.ParseText($"using System; using System.Collections.Generic; {library}"));
        return Emit(
            AnalyzerTests.Generate(source.WithOptions(source.Options.WithAllowUnsafe(true)), out _),
            new(metadataOnly: isReference, includePrivateMembers: !isReference));
    }

    private static byte[] Emit(Compilation source, EmitOptions? options = null)
    {
        using var image = new MemoryStream();
        EmitResult result = source.Emit(image, options: options);
        IEnumerable<Diagnostic> errors = result.Diagnostics.Where(static it => it.Severity == DiagnosticSeverity.Error);
        Assert.True(result.Success, string.Join('\n', errors));
        return image.ToArray();
    }

    private Assembly Load()
    {
        Assert.Empty(_refused);
        using MemoryStream library = new(File.ReadAllBytes(_path)), program = new(Emit(_program));
        _ = _context.LoadFromStream(library);
        return _context.LoadFromStream(program);
    }

    private object Static(string property) => Loaded.GetType("Root")!.GetProperty(property)!.GetMethod!
        .Invoke(null, BindingFlags.DoNotWrapExceptions, null, null, null)!;

    private object Call(string method, object argument) =>
        typeof(Release).GetMethod(method, BindingFlags.Static | BindingFlags.NonPublic)!
            .MakeGenericMethod(Loaded.GetType("Root")!)
            .Invoke(null, BindingFlags.DoNotWrapExceptions, null, [Static("Serializer"), argument], null)!;
}
