using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.IO;
using System.Linq;
using System.Reflection;
using System.Reflection.Emit;
using System.Runtime.CompilerServices;
using System.Text.Json;
using CoreEngine.Generated;

namespace CoreEngine.Hosting.OpenApi;

/// <summary>The results that an endpoint's handler turns into responses, and the methods that it calls, in the order
/// of its IL.</summary>
/// <remarks>ASP.NET Core would take this from a generic return type of ToHttpResult. But C# cannot infer the type of a
/// lambda that returns two such types, and no type says which method gave the result.</remarks>
[UnconditionalSuppressMessage("Trimming", "IL2026", Justification = Untrimmed)]
[UnconditionalSuppressMessage("Trimming", "IL2075", Justification = Untrimmed)]
internal sealed class HandlerCalls
{
    private const string Untrimmed = "IsSupported is false in a trimmed application";

    /// <summary>Enough for a helper, the generated call and its method. More would walk the whole application.
    /// </summary>
    private const int DepthMax = 4;

    private static readonly Dictionary<short, OpCode> Instructions = typeof(OpCodes).GetFields()
        .Select(static it => (OpCode)it.GetValue(null)!)
        .ToDictionary(static it => it.Value);

    private readonly Dictionary<MethodInfo, int> _depths = [];
    private readonly Module _application;

    internal HandlerCalls(MethodInfo handler)
    {
        _application = handler.Module;
        Visit(handler, 0);
    }

    /// <summary>NativeAOT has no IL. Without reflection, OpenAPI fails on a type that no JSON context lists.</summary>
    internal static bool IsSupported =>
        RuntimeFeature.IsDynamicCodeSupported && JsonSerializer.IsReflectionEnabledByDefault;

    /// <summary>The types on which it calls ToHttpResult.</summary>
    internal List<Type> Results { get; } = [];

    internal List<IDeclaredMethod> Methods { get; } = [];

    private static bool TakesGroup(MethodInfo method) =>
        method.GetParameters() is [{ ParameterType: { IsGenericType: true } first }, ..]
        && first.GetGenericTypeDefinition() == typeof(IGroup<>);

    private static IEnumerable<MethodInfo> CalleesOf(MethodInfo caller)
    {
        MethodInfo code = caller.GetCustomAttribute<AsyncStateMachineAttribute>()?.StateMachineType
            .GetMethod(nameof(IAsyncStateMachine.MoveNext), BindingFlags.Instance | BindingFlags.NonPublic) ?? caller;
        byte[] il = code.GetMethodBody()?.GetILAsByteArray() ?? [];
        for (int at = 0; at < il.Length;)
        {
            short value = il[at] == OpCodes.Prefix1.Value ? BinaryPrimitives.ReadInt16BigEndian(il.AsSpan(at)) : il[at];
            OpCode instruction = Instructions[value];
            at += instruction.Size;
            if (instruction.OperandType == OperandType.InlineMethod
                && code.Module.ResolveMethod(
                    BinaryPrimitives.ReadInt32LittleEndian(il.AsSpan(at)),
                    code.DeclaringType?.GetGenericArguments(),
                    code.GetGenericArguments()) is MethodInfo callee)
            {
                yield return callee;
            }

            at += SizeOf(instruction.OperandType, il.AsSpan(at));
        }
    }

    private static int SizeOf(OperandType type, ReadOnlySpan<byte> operand) => type switch
    {
        OperandType.InlineNone => 0,
        OperandType.ShortInlineBrTarget or OperandType.ShortInlineI or OperandType.ShortInlineVar => 1,
        OperandType.InlineVar => 2,
        OperandType.InlineI8 or OperandType.InlineR => 8,
        OperandType.InlineSwitch => 4 + (4 * BinaryPrimitives.ReadInt32LittleEndian(operand)),
        _ => 4,
    };

    private void Visit(MethodInfo method, int depth)
    {
        if (depth > DepthMax || _depths.GetValueOrDefault(method, int.MaxValue) <= depth)
        {
            return;
        }

        _depths[method] = depth;
        try
        {
            foreach (MethodInfo callee in CalleesOf(method))
            {
                Add(callee, depth);
            }
        }
        catch (Exception error) when (error is FileNotFoundException or TypeLoadException or MissingMemberException)
        {
            // It needs an assembly that is not deployed, so it cannot run either.
        }
    }

    private void Add(MethodInfo callee, int depth)
    {
        if (callee.DeclaringType == typeof(CoreEngineExtensions)
            && callee.Name == nameof(CoreEngineExtensions.ToHttpResult))
        {
            Results.Add(callee.GetParameters()[0].ParameterType);
        }
        else if (callee is { IsStatic: true, IsSpecialName: true, DeclaringType.Name: "Methods" }
            && callee.ReturnType.IsAssignableTo(typeof(IDeclaredMethod)))
        {
            Methods.Add((IDeclaredMethod)callee.Invoke(null, null)!);
        }
        else if (callee.Module == _application || TakesGroup(callee))
        {
            Visit(callee, depth + 1);
        }
    }
}
